package fencedsql

import (
	"context"
	"database/sql/driver"
	"errors"
	"time"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/pgxconn"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

const rollbackTimeout = 10 * time.Second

type session struct {
	conn sqldriver.Conn
	open postgres.Transaction
	// hasSeenBegin is true if SQL text may have begun a transaction that is still open.
	hasSeenBegin bool
}

// JoinExec sends a statement without arguments as one text with its prelude. With pgx, any other shares a pipeline with it.
func (s *session) JoinExec(ctx context.Context, statement sqldriver.Statement) (driver.Result, error) {
	if len(statement.Holds) == 0 {
		return nil, nil
	}
	inner, isPgx := s.conn.(pgxConn)
	var args []any
	for _, arg := range statement.Args {
		args = append(args, arg.Value)
	}
	prelude, finish, err := s.join(ctx, statement, !statement.IsPrepared && len(args) == 0 || isPgx && pgxconn.FitsInBatch(args, statement.InTransaction))
	if prelude == nil {
		return nil, err
	}

	if isPgx {
		tag, err := pgxconn.Exec(ctx, inner.Conn(), prelude, statement.Query, args)
		return driver.RowsAffected(tag.RowsAffected()), finish(retryable(err))
	}
	result, err := s.conn.ExecContext(ctx, prelude.Text()+"; "+statement.Query, nil)
	return result, finish(err)
}

// JoinQuery sends a query without arguments as one text with its prelude, if the driver is lib/pq.
func (s *session) JoinQuery(ctx context.Context, statement sqldriver.Statement) (driver.Rows, sqldriver.Finish, error) {
	prelude, finish, err := s.join(ctx, statement, !statement.IsPrepared && len(statement.Args) == 0 && isPq(s.conn))
	if prelude == nil {
		return nil, nil, err
	}

	rows, err := s.conn.QueryContext(ctx, prelude.TextWithoutRows()+"; "+statement.Query, nil)
	if err != nil {
		return nil, nil, finish(err)
	}
	return rows, finish, nil
}

// join returns the prelude that shares the statement's message, or nil if Claim must prepare the statement.
func (s *session) join(ctx context.Context, statement sqldriver.Statement, driverCanJoin bool) (*postgres.Prelude, sqldriver.Finish, error) {
	if !driverCanJoin || statement.Holds.Claims() == "" || !postgres.MayJoin(statement.Query) {
		return nil, nil, nil
	}
	open, prelude, err := s.before(ctx, statement)
	return prelude, func(err error) error { return open.After(prelude, err) }, err
}

// before returns the statement's transaction, and what must precede the statement in it.
func (s *session) before(ctx context.Context, statement sqldriver.Statement) (*postgres.Transaction, *postgres.Prelude, error) {
	open := &s.open
	if !statement.InTransaction {
		open = &postgres.Transaction{Locks: s.open.Locks}
	}
	prelude, err := open.Before(statement.Holds, statement.Query)
	if prelude != nil && !statement.InTransaction {
		if err := s.requireAutocommit(ctx); err != nil {
			return nil, nil, err
		}
	}
	return open, prelude, err
}

// Claim opens a transaction in autocommit mode, which its result ends.
func (s *session) Claim(ctx context.Context, statement sqldriver.Statement) (sqldriver.Finish, error) {
	if statement.Holds.Claims() == "" {
		s.hasSeenBegin = s.hasSeenBegin || postgres.IsBegin(statement.Query)
		return nil, nil
	}
	open, prelude, err := s.before(ctx, statement)
	if prelude == nil {
		return postgres.Classify, err
	}
	run := s.runner(ctx)
	if statement.InTransaction {
		return postgres.Classify, open.Send(prelude, run)
	}

	finish := func(err error) error {
		if err == nil {
			err = open.BeforeCommit(statement.Holds, run)
		}
		if err == nil {
			err = run("commit")
		}
		if err != nil {
			s.rollBackOwn(ctx)
		}
		return postgres.Classify(err)
	}
	// As text, BEGIN needs no round trip of its own.
	if err := open.After(prelude, run("begin; "+prelude.Text())); err != nil {
		return nil, finish(err)
	}
	return finish, nil
}

// rollBackOwn never leaves the transaction of a single statement on a usable connection.
func (s *session) rollBackOwn(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	if s.runner(ctx)("rollback") != nil {
		_ = s.conn.Close()
	}
}

// requireAutocommit fails in a transaction that SQL text has begun, which the commit of a single statement would end too.
func (s *session) requireAutocommit(ctx context.Context) error {
	if !s.hasSeenBegin {
		return nil
	}
	err := s.runner(ctx)("savepoint fencedlock_check; release savepoint fencedlock_check")
	if err == nil {
		return errors.New("fencedlock: a hold cannot fence a transaction that SQL text has begun: use the driver's transaction API")
	}
	if postgres.State(err) != postgres.NoTransaction {
		return err
	}
	s.hasSeenBegin = false
	return nil
}

func (s *session) runner(ctx context.Context) postgres.Run {
	return func(text string) error {
		_, err := s.conn.ExecContext(ctx, text, nil)
		return err
	}
}

func (s *session) Commit(ctx context.Context, tx driver.Tx, holds hold.Set) error {
	defer s.open.Forget()
	if holds.Claims() == "" {
		return tx.Commit()
	}
	if err := s.open.BeforeCommit(holds, s.runner(ctx)); err != nil {
		_ = tx.Rollback()
		return err
	}
	return postgres.Classify(tx.Commit())
}

func (s *session) Rollback(tx driver.Tx) error {
	s.open.Forget()
	return tx.Rollback()
}

func (*session) IsRead(query string) bool { return postgres.IsRead(query) }

func (*session) Begin(driver.TxOptions) {}

func (*session) PrepareFailed() {}

func (*session) Reset() {}
