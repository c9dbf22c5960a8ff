package fencedpgx

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/pool"
)

// boundedPool is *pgxpool.Pool, or a type that embeds it.
type boundedPool interface {
	Config() *pgxpool.Config
	Stat() *pgxpool.Stat
}

// takes runs the calls of the worker protocol without waiting for the application's pool.
type takes struct {
	pool     Pool
	database hold.Database

	mutex sync.Mutex
	// spare exists only while it is needed, because nothing tells when the application closes its pool.
	spare *pgxpool.Pool
	// users counts the calls that use spare, or have just done so.
	users int
}

func (t *takes) query(ctx context.Context, statement string, args ...any) (value string, err error) {
	tx, err := t.begin(ctx)
	if err != nil {
		return "", err
	}
	// After a commit, this does nothing.
	defer tx.Rollback(ctx)
	if err := tx.QueryRow(ctx, statement, args...).Scan(&value); err != nil {
		return "", err
	}
	t.database.Record(value)
	return value, tx.Commit(ctx)
}

var readCommitted = pgx.TxOptions{IsoLevel: pgx.ReadCommitted}

func (t *takes) begin(ctx context.Context) (pgx.Tx, error) {
	pooled := func(ctx context.Context) (pgx.Tx, error) { return t.pool.BeginTx(ctx, readCommitted) }
	bounded, ok := t.pool.(boundedPool)
	if !ok {
		return pooled(ctx)
	}
	// A mock may have these methods too, but no settings.
	config := bounded.Config()
	if config == nil || config.MaxConns == 0 {
		return pooled(ctx)
	}
	spare := func(ctx context.Context) (pgx.Tx, error) { return t.beginSpare(ctx, config) }
	// pgx closes the connection if this fails.
	giveBack := func(late pgx.Tx) { _ = late.Rollback(context.WithoutCancel(ctx)) }
	return pool.Borrow(ctx, bounded.Stat().AcquiredConns() >= config.MaxConns, pooled, spare, giveBack)
}

func (t *takes) beginSpare(ctx context.Context, config *pgxpool.Config) (pgx.Tx, error) {
	spare, err := t.useSpare(config)
	if err != nil {
		return nil, err
	}
	defer time.AfterFunc(pool.SpareIdleTime, t.leaveSpare)
	return spare.BeginTx(ctx, readCommitted)
}

// useSpare may change config, which is a copy.
func (t *takes) useSpare(config *pgxpool.Config) (_ *pgxpool.Pool, err error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.spare == nil {
		config.MaxConns, config.MinConns = pool.SpareConnections, 0
		// pgx 5.5 lacks this field.
		if minIdle := reflect.ValueOf(config).Elem().FieldByName("MinIdleConns"); minIdle.IsValid() {
			minIdle.SetZero()
		}
		if t.spare, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
			return nil, err
		}
	}
	t.users++
	return t.spare, nil
}

func (t *takes) leaveSpare() {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.users--; t.users == 0 {
		// It waits for the takes that still run.
		go t.spare.Close()
		t.spare = nil
	}
}
