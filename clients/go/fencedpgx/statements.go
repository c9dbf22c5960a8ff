package fencedpgx

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/loss"
	"fencedlock.dev/clients/go/internal/pgxconn"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/transaction"
)

// statements runs either on a pool or in a transaction.
type statements struct {
	pool  Pool
	locks *guard.Locks
	// These three are nil on a pool.
	tx    pgx.Tx
	state *transaction.State
	open  *postgres.Transaction
}

// route tells how to send queries.
type route struct {
	target Querier
	// prelude is set if it must be sent in the same message.
	prelude *postgres.Prelude
	// finish takes the outcome. It is nil without claims, where the results stay pgx's.
	finish func(error) error
}

// claim sends what must precede the queries, unless that can join them.
func (s statements) claim(ctx context.Context, fitsInBatch bool, queries ...string) (route, error) {
	holds := s.state.Use(ctx, func() bool { return len(queries) == 1 && postgres.IsRead(queries[0]) })
	for _, query := range queries {
		if err := loss.RefuseWrite(query, holds); err != nil {
			return route{}, err
		}
	}

	target, open := Querier(s.tx), s.open
	if s.tx == nil {
		target, open = s.pool, &postgres.Transaction{Locks: s.locks}
	}
	if holds.Claims() == "" {
		return route{target: target}, nil
	}

	prelude, err := open.Before(holds, queries...)
	switch {
	case prelude == nil:
		return route{target: target, finish: postgres.Classify}, err
	case fitsInBatch && postgres.MayJoin(queries...):
		return route{target, prelude, func(err error) error { return open.After(prelude, err) }}, nil
	case s.tx != nil:
		return route{target: target, finish: postgres.Classify}, open.Send(prelude, runner(ctx, s.tx))
	}
	return s.claimInOwnTransaction(ctx, holds, open, prelude)
}

func (s statements) claimInOwnTransaction(ctx context.Context, holds hold.Set, open *postgres.Transaction, prelude *postgres.Prelude) (route, error) {
	own, err := s.pool.BeginTx(ctx, pgx.TxOptions{})
	if err != nil {
		return route{}, err
	}
	finish := func(err error) error {
		if err != nil {
			// pgx closes the connection if this fails.
			_ = own.Rollback(ctx)
			return postgres.Classify(err)
		}
		return commit(ctx, own, open, holds)
	}

	if err := open.Send(prelude, runner(ctx, own)); err != nil {
		return route{}, finish(err)
	}
	return route{target: own, finish: finish}, nil
}

func runner(ctx context.Context, tx pgx.Tx) postgres.Run {
	return func(text string) error {
		_, err := tx.Exec(ctx, text)
		return err
	}
}

func commit(ctx context.Context, tx pgx.Tx, open *postgres.Transaction, holds hold.Set) error {
	if holds.Claims() == "" {
		return tx.Commit(ctx)
	}
	if err := open.BeforeCommit(holds, runner(ctx, tx)); err != nil {
		_ = tx.Rollback(ctx)
		return err
	}
	return postgres.Classify(tx.Commit(ctx))
}

// Exec is like pgx's.
func (s statements) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	route, err := s.claim(ctx, pgxconn.FitsInBatch(args, s.tx != nil), sql)
	switch {
	case err != nil:
		return tag, err
	case route.finish == nil:
		return route.target.Exec(ctx, sql, args...)
	case route.prelude != nil:
		tag, err = pgxconn.Exec(ctx, route.target, route.prelude, sql, args)
	default:
		tag, err = route.target.Exec(ctx, sql, args...)
	}
	return tag, route.finish(err)
}

// Query is like pgx's. Outside a transaction, the commit of a claimed write can fail after its last row: check the rows' Err.
func (s statements) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	route, err := s.claim(ctx, pgxconn.FitsInBatch(args, s.tx != nil), sql)
	if err != nil {
		return failedRows{err: err}, err
	}
	if route.finish == nil {
		return route.target.Query(ctx, sql, args...)
	}
	return route.query(ctx, sql, args)
}

// QueryRow is like pgx's.
func (s statements) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	route, err := s.claim(ctx, pgxconn.FitsInBatch(args, s.tx != nil), sql)
	if err != nil {
		return failedRows{err: err}
	}
	if route.finish == nil {
		return route.target.QueryRow(ctx, sql, args...)
	}
	// The rows report the error too.
	result, _ := route.query(ctx, sql, args)
	return row{result}
}

func (r route) query(ctx context.Context, sql string, args []any) (inner pgx.Rows, err error) {
	finish := r.finish
	var results pgx.BatchResults
	if r.prelude == nil {
		inner, err = r.target.Query(ctx, sql, args...)
	} else if results, err = pgxconn.Send(ctx, r.target, r.prelude, &pgx.QueuedQuery{SQL: sql, Arguments: args}); err == nil {
		inner, err = results.Query()
		finish = func(err error) error { return r.finish(pgxconn.Close(results, err)) }
	}

	if err != nil {
		err = finish(err)
		return failedRows{err: err}, err
	}
	return &rows{Rows: inner, finish: finish}, nil
}

// SendBatch is like pgx's. Outside a transaction, Close reports the commit of a claimed batch.
func (s statements) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	var queries []string
	for _, query := range batch.QueuedQueries {
		queries = append(queries, query.SQL)
	}
	route, err := s.claim(ctx, true, queries...)
	switch {
	case err != nil:
		return &batchResults{err: err}
	case route.finish == nil:
		return s.wrapBegunTx(ctx, route.target.SendBatch(ctx, batch))
	case route.prelude == nil:
		return &batchResults{inner: route.target.SendBatch(ctx, batch), finish: route.finish}
	}

	inner, err := pgxconn.Send(ctx, route.target, route.prelude, batch.QueuedQueries...)
	if err != nil {
		return &batchResults{err: route.finish(err)}
	}
	return &batchResults{inner: inner, finish: route.finish}
}

// CopyFrom is like pgx's.
func (s statements) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource) (int64, error) {
	route, err := s.claim(ctx, false, "copy")
	if err != nil {
		return 0, err
	}
	count, err := route.target.CopyFrom(ctx, table, columns, source)
	if route.finish != nil {
		err = route.finish(err)
	}
	return count, err
}
