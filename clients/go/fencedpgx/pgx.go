// Package fencedpgx sends the claims of a context with each statement of a pgx pool.
package fencedpgx

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/loss"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/transaction"
)

// Querier is what pools, connections and transactions have in common.
type Querier interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
	SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults
	CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource) (int64, error)
}

// Pool is implemented by *pgxpool.Pool.
type Pool interface {
	Querier
	BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error)
}

// DB has the query methods of a pool. Statements without a claim reach the pool unchanged.
type DB struct {
	statements
	fences *fencedlock.Fences
}

// Wrap fences the statements that run through the result. Those that run on pool itself carry no claim.
func Wrap(pool Pool) *DB {
	calls := &takes{pool: pool}
	return &DB{statements{pool: pool, database: &calls.database}, fencedlock.New(calls.query)}
}

// Fences returns the fences of this database.
func (db *DB) Fences() *fencedlock.Fences { return db.fences }

// Begin starts a transaction with the default options.
func (db *DB) Begin(ctx context.Context) (pgx.Tx, error) { return db.BeginTx(ctx, pgx.TxOptions{}) }

// BeginTx starts a transaction. It keeps the claims of ctx and those of its statements' contexts until it ends.
func (db *DB) BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error) {
	inner, err := db.pool.BeginTx(ctx, options)
	if err != nil {
		return nil, err
	}
	return db.newTx(ctx, inner), nil
}

// statements runs either on a pool or in a transaction.
type statements struct {
	pool     Pool
	database *hold.Database
	// These three are nil on a pool.
	tx    pgx.Tx
	state *transaction.State
	open  *postgres.Transaction
}

// claim returns where to run the queries, and the function that takes their outcome. That is nil without claims, where the results stay pgx's.
func (s statements) claim(ctx context.Context, queries ...string) (Querier, func(error) error, error) {
	holds := s.state.Use(ctx, func() bool { return len(queries) == 1 && postgres.IsRead(queries[0]) })
	for _, query := range queries {
		if err := loss.RefuseWrite(query, holds); err != nil {
			return nil, nil, err
		}
	}
	switch isClaimed := holds.Claims() != ""; {
	case isClaimed && s.tx != nil:
		return s.tx, postgres.Classify, s.open.Before(holds, queries, runner(ctx, s.tx))
	case isClaimed:
		return s.claimInOwnTransaction(ctx, holds, queries)
	case s.tx != nil:
		return s.tx, nil, nil
	}
	return s.pool, nil, nil
}

func (s statements) claimInOwnTransaction(ctx context.Context, holds hold.Set, queries []string) (Querier, func(error) error, error) {
	var own pgx.Tx
	open := postgres.Transaction{Database: s.database}
	err := open.Before(holds, queries, func(statement string) (_ int64, err error) {
		// This saves a round trip. It does not suit a statement that can be refused, because its failure costs the connection.
		if !holds.IsChecked() {
			own, err = s.pool.BeginTx(ctx, pgx.TxOptions{BeginQuery: "begin; " + statement})
			return 0, err
		}
		if own, err = s.pool.BeginTx(ctx, pgx.TxOptions{}); err != nil {
			return 0, err
		}
		return runner(ctx, own)(statement)
	})
	if own == nil {
		return s.pool, postgres.Classify, err
	}
	finish := func(err error) error {
		if err != nil {
			// pgx closes the connection if this fails.
			_ = own.Rollback(ctx)
			return postgres.Classify(err)
		}
		return commit(ctx, own, &open, holds)
	}
	if err != nil {
		return nil, nil, finish(err)
	}
	return own, finish, nil
}

func runner(ctx context.Context, tx pgx.Tx) postgres.Run {
	return func(statement string) (int64, error) {
		tag, err := tx.Exec(ctx, statement)
		return tag.RowsAffected(), err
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
func (s statements) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	target, finish, err := s.claim(ctx, sql)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	tag, err := target.Exec(ctx, sql, args...)
	if finish != nil {
		err = finish(err)
	}
	return tag, err
}

// Query is like pgx's. Outside a transaction, a claimed write commits when the rows are closed: check their Err.
func (s statements) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	target, finish, err := s.claim(ctx, sql)
	if err != nil {
		return failedRows{err: err}, err
	}
	if finish == nil {
		return target.Query(ctx, sql, args...)
	}
	inner, err := target.Query(ctx, sql, args...)
	if err != nil {
		err = finish(err)
		return failedRows{err: err}, err
	}
	return &rows{Rows: inner, finish: finish}, nil
}

// QueryRow is like pgx's.
func (s statements) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	target, finish, err := s.claim(ctx, sql)
	if err != nil {
		return failedRows{err: err}
	}
	if finish == nil {
		return target.QueryRow(ctx, sql, args...)
	}
	inner, err := target.Query(ctx, sql, args...)
	if err != nil {
		return failedRows{err: finish(err)}
	}
	return row{&rows{Rows: inner, finish: finish}}
}

// SendBatch is like pgx's. Outside a transaction, a claimed batch commits in Close.
func (s statements) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	var queries []string
	for _, query := range batch.QueuedQueries {
		queries = append(queries, query.SQL)
	}
	target, finish, err := s.claim(ctx, queries...)
	if err != nil {
		return &batchResults{err: err}
	}
	if finish == nil {
		return s.wrapBegunTx(ctx, target.SendBatch(ctx, batch))
	}
	return &batchResults{inner: target.SendBatch(ctx, batch), finish: finish}
}

// CopyFrom is like pgx's.
func (s statements) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource) (int64, error) {
	target, finish, err := s.claim(ctx, "copy")
	if err != nil {
		return 0, err
	}
	count, err := target.CopyFrom(ctx, table, columns, source)
	if finish != nil {
		err = finish(err)
	}
	return count, err
}

// unfenced puts the methods of a pgx.Tx one level below those of statements, which therefore take precedence in tx.
type unfenced struct{ pgx.Tx }

type tx struct {
	statements
	unfenced
	isSavepoint bool
}

func (s statements) newTx(ctx context.Context, inner pgx.Tx) pgx.Tx {
	return tx{statements{database: s.database, tx: inner, state: transaction.Begin(ctx), open: &postgres.Transaction{Database: s.database}}, unfenced{inner}, false}
}

// Begin starts a savepoint, which keeps the claims of its transaction.
func (t tx) Begin(ctx context.Context) (pgx.Tx, error) {
	inner, err := t.tx.Begin(ctx)
	if err != nil {
		return nil, err
	}
	t.state.BeginSavepoint(ctx)
	return tx{statements{database: t.database, tx: inner, state: t.state, open: t.open}, unfenced{inner}, true}, nil
}

func (t tx) Commit(ctx context.Context) error {
	if t.isSavepoint {
		return t.tx.Commit(ctx)
	}
	defer t.state.End()
	return commit(ctx, t.tx, t.open, t.state.Holds())
}

func (t tx) Rollback(ctx context.Context) error {
	err := t.tx.Rollback(ctx)
	if !t.isSavepoint {
		t.state.End()
	} else if !errors.Is(err, pgx.ErrTxClosed) {
		t.open.Forget()
	}
	return err
}
