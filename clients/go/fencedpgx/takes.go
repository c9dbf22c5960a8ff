package fencedpgx

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/pgxconn"
	"fencedlock.dev/clients/go/internal/pool"
	"fencedlock.dev/clients/go/internal/postgres"
)

// boundedPool is *pgxpool.Pool, or a type that embeds it.
type boundedPool interface {
	Acquire(context.Context) (*pgxpool.Conn, error)
	Config() *pgxpool.Config
	Stat() *pgxpool.Stat
}

// takes runs the calls of the worker protocol without waiting for the application's pool.
type takes struct {
	pool Pool
	// bounded returns nil for any other kind of pool.
	bounded func() boundedPool
	address postgres.Address

	mutex sync.Mutex
	// spare exists only while it is needed, because nothing tells when the application closes its pool.
	spare *pgxpool.Pool
	// users counts the calls that use spare, or have just done so.
	users int
}

func newTakes(pool Pool) *takes {
	return &takes{pool: pool, bounded: sync.OnceValue(func() boundedPool {
		// A mock may have these methods too, but no settings.
		if bounded, ok := pool.(boundedPool); ok && bounded.Config() != nil && bounded.Config().MaxConns > 0 {
			return bounded
		}
		return nil
	})}
}

func (t *takes) isInUse() bool { return t.bounded() == nil || t.bounded().Stat().AcquiredConns() > 0 }

func (t *takes) call(ctx context.Context, request guard.Request) (string, error) {
	bounded := t.bounded()
	if bounded == nil {
		return t.callInTransaction(ctx, request)
	}

	stat := bounded.Stat()
	conn, err := pool.Borrow(ctx, stat.AcquiredConns() >= stat.MaxConns(), bounded.Acquire, t.acquireSpare, (*pgxpool.Conn).Release)
	if err != nil {
		return "", err
	}
	// The pool destroys a connection that a cancellation has left busy.
	defer conn.Release()
	return pgxconn.Call(ctx, conn.Conn(), &t.address, request)
}

// callInTransaction needs only the methods of Pool, and two more round trips. Its connection counts as pooled, because a mock has none to show.
func (t *takes) callInTransaction(ctx context.Context, request guard.Request) (answer string, err error) {
	tx, err := t.pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return "", err
	}
	// After a commit, this does nothing.
	defer tx.Rollback(ctx)

	statement, args := postgres.Statement(request)
	if err := tx.QueryRow(ctx, statement, args...).Scan(&answer); err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return "", err
	}
	return answer, tx.Commit(ctx)
}

func (t *takes) acquireSpare(ctx context.Context) (*pgxpool.Conn, error) {
	spare, err := t.useSpare()
	if err != nil {
		return nil, err
	}
	defer time.AfterFunc(pool.SpareIdleTime, t.leaveSpare)
	return spare.Acquire(ctx)
}

func (t *takes) useSpare() (_ *pgxpool.Pool, err error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.spare == nil {
		if t.spare, err = newSparePool(t.bounded().Config()); err != nil {
			return nil, err
		}
	}
	t.users++
	return t.spare, nil
}

// newSparePool connects as the application's pool does. pgx accepts a pool's settings only in the constructor that made them.
func newSparePool(config *pgxpool.Config) (*pgxpool.Pool, error) {
	if options := config.New2Options; options != nil {
		options.MaxConns, options.MinConns, options.MinIdleConns = pool.SpareConnections, new(int32(0)), new(int32(0))
		return pgxpool.New2(context.Background(), config.ConnString(), *options)
	}

	config.MaxConns, config.MinConns, config.MinIdleConns = pool.SpareConnections, 0, 0
	return pgxpool.NewWithConfig(context.Background(), config)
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
