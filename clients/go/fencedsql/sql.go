// Package fencedsql sends the claims of a context with each statement of database/sql to PostgreSQL.
//
// Use the methods that take a context. The others carry a claim only in a transaction that began with one, or has run a statement with one.
package fencedsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

// Open is like sql.Open, and also returns the fences of the database. The driver is "pgx", lib/pq's "postgres", or in tests with
// fencing off one for SQLite.
func Open(driverName, dataSourceName string) (*sql.DB, *fencedlock.Fences, error) {
	connector, err := sqldriver.Connector(driverName, dataSourceName)
	if err != nil {
		return nil, nil, err
	}
	db, fences := OpenDB(connector)
	return db, fences, nil
}

// OpenDB is like sql.OpenDB, and also returns the fences of the database. The connector can be pgx's stdlib.GetConnector, or pq.NewConnector.
func OpenDB(inner driver.Connector) (*sql.DB, *fencedlock.Fences) {
	if db, fences := sqldriver.OpenUnfenced(inner); db != nil {
		return db, fences
	}
	var database hold.Database
	db := sqldriver.OpenDB(inner, func(conn sqldriver.Conn) sqldriver.Session {
		return &session{conn: conn, open: postgres.Transaction{Database: &database}}
	})
	return db.Pool, fencedlock.New(func(ctx context.Context, statement string, args ...any) (value string, err error) {
		err = db.Borrow(ctx, func(conn *sql.Conn) error {
			tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
			if err != nil {
				return err
			}
			if err := tx.QueryRowContext(ctx, statement, args...).Scan(&value); err != nil {
				_ = tx.Rollback()
				return err
			}
			return tx.Commit()
		})
		database.Record(value)
		return value, err
	})
}

// Unwrap returns the driver's own connection, such as pgx's *stdlib.Conn, for the argument of a function that sql.Conn.Raw calls. Its statements
// carry no claim: in a hold, fence their transaction with Fences.Check.
func Unwrap(driverConn any) any { return sqldriver.Unwrap(driverConn) }

type session struct {
	conn sqldriver.Conn
	open postgres.Transaction
	// hasSeenBegin is true if SQL text may have begun a transaction that is still open.
	hasSeenBegin bool
}

// Claim opens a transaction in autocommit mode, which its result ends.
func (s *session) Claim(ctx context.Context, holds hold.Set, query string, inTransaction bool) (sqldriver.Finish, error) {
	if holds.Claims() == "" {
		s.hasSeenBegin = s.hasSeenBegin || postgres.IsBegin(query)
		return nil, nil
	}
	if inTransaction {
		return postgres.Classify, s.open.Before(holds, []string{query}, s.runner(ctx))
	}
	var own driver.Tx
	err := s.open.Before(holds, []string{query}, func(statement string) (_ int64, err error) {
		if own, err = s.begin(ctx); err != nil {
			return 0, err
		}
		return s.runner(ctx)(statement)
	})
	if own == nil {
		return postgres.Classify, err
	}
	finish := func(err error) error {
		if err != nil {
			// The driver closes the connection if this fails.
			_ = s.Rollback(own)
			return postgres.Classify(err)
		}
		return s.Commit(ctx, own, holds)
	}
	if err != nil {
		return nil, finish(err)
	}
	return finish, nil
}

func (s *session) begin(ctx context.Context) (driver.Tx, error) {
	// The statement's commit would end that transaction too.
	if s.hasSeenBegin {
		_, err := s.runner(ctx)("savepoint fencedlock_check; release savepoint fencedlock_check")
		if err == nil {
			return nil, errors.New("fencedlock: a hold cannot fence a transaction that SQL text has begun: use the driver's transaction API")
		}
		if postgres.State(err) != postgres.NoTransaction {
			return nil, err
		}
		s.hasSeenBegin = false
	}
	tx, err := s.conn.BeginTx(ctx, driver.TxOptions{})
	// lib/pq asks for READ WRITE, which a standby rejects.
	if postgres.State(err) == postgres.NotSupported {
		return s.conn.BeginTx(ctx, driver.TxOptions{ReadOnly: true})
	}
	return tx, err
}

func (s *session) runner(ctx context.Context) postgres.Run {
	return func(statement string) (int64, error) {
		result, err := s.conn.ExecContext(ctx, statement, nil)
		if err != nil {
			return 0, err
		}
		// A driver that cannot count them only keeps the slower check.
		rows, _ := result.RowsAffected()
		return rows, nil
	}
}

func (s *session) Commit(ctx context.Context, tx driver.Tx, holds hold.Set) error {
	if holds.Claims() == "" {
		return tx.Commit()
	}
	defer s.open.Forget()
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
