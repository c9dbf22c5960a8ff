// Package fencedpgx sends the claims of a context with each statement of a pgx pool.
package fencedpgx

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/guard"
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
	calls, locks := newTakes(pool), new(guard.Locks)
	fences := fencedlock.New(guard.Database{Call: calls.call, Check: postgres.Check, IsInUse: calls.isInUse, Locks: locks})
	return &DB{statements{pool: pool, locks: locks}, fences}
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

// unfenced puts the methods of a pgx.Tx one level below those of statements, which therefore take precedence in tx.
type unfenced struct{ pgx.Tx }

type tx struct {
	statements
	unfenced
	isSavepoint bool
}

func (s statements) newTx(ctx context.Context, inner pgx.Tx) pgx.Tx {
	return tx{statements{locks: s.locks, tx: inner, state: transaction.Begin(ctx), open: &postgres.Transaction{Locks: s.locks}}, unfenced{inner}, false}
}

// Begin starts a savepoint, which keeps the claims of its transaction.
func (t tx) Begin(ctx context.Context) (pgx.Tx, error) {
	inner, err := t.tx.Begin(ctx)
	if err != nil {
		return nil, err
	}
	t.state.BeginSavepoint(ctx)
	return tx{statements{locks: t.locks, tx: inner, state: t.state, open: t.open}, unfenced{inner}, true}, nil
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
