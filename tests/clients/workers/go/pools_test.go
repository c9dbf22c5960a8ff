package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/lib/pq"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedpgx"
	"fencedlock.dev/clients/go/fencedsql"
)

// watchedConnector calls before with the number of each connection, starting at 1.
type watchedConnector struct {
	driver.Connector
	count  atomic.Int64
	before func(ctx context.Context, number int64) error
}

func (c *watchedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	if err := c.before(ctx, c.count.Add(1)); err != nil {
		return nil, err
	}
	return c.Connector.Connect(ctx)
}

// openWatched replaces the fixture's pool with one of a single connection.
func (f *fixture) openWatched(before func(context.Context, int64) error) *sql.DB {
	inner, err := pq.NewConnector(url())
	f.ok(err)
	var db *sql.DB
	db, f.fences = fencedsql.OpenDB(&watchedConnector{Connector: inner, before: before})
	db.SetMaxOpenConns(1)
	f.Cleanup(func() { db.Close() })
	f.db = sqlDatabase{db}
	return db
}

func TestPqTakeLetsASlowConnectionOfThePoolOpen(t *testing.T) {
	f := setUp(t, "1")
	taken, outcome := make(chan struct{}), make(chan error, 1)
	f.openWatched(func(ctx context.Context, number int64) error {
		if number == 1 {
			select {
			case <-taken:
			case <-ctx.Done():
			}
			outcome <- ctx.Err()
		}
		return ctx.Err()
	})
	f.ok(f.hold(func(ctx context.Context) error {
		close(taken)
		f.ok(<-outcome)
		return f.write(ctx)
	}))
}

func TestPqTakeWaitsForThePoolIfTheServerRefusesAnotherConnection(t *testing.T) {
	f := setUp(t, "1")
	var only *sql.Conn
	f.openWatched(func(_ context.Context, number int64) error {
		if number == 1 {
			return nil
		}
		go only.Close()
		return errors.New("too many connections")
	})
	only = f.conn()
	f.ok(f.hold(f.write))
	f.equal(f.rows(), 1)
}

func TestPqTakeUsesAConnectionThatThePoolFreesWhileItWaitsForASpareOne(t *testing.T) {
	f := setUp(t, "1")
	var only *sql.Conn
	f.openWatched(func(_ context.Context, number int64) error {
		if number > 1 {
			go only.Close()
			<-f.ctx.Done()
		}
		return f.ctx.Err()
	})
	only = f.conn()
	f.ok(f.hold(f.write))
	f.equal(f.rows(), 1)
}

func TestPgxTakeLetsASlowConnectionOfThePoolBeginAndClosesItsSpareOne(t *testing.T) {
	f := setUp(t, "1")
	config, err := pgxpool.ParseConfig(url() + "&pool_max_conns=1&application_name=" + f.key)
	f.ok(err)
	var hasAcquired atomic.Bool
	taken, outcome := make(chan struct{}), make(chan error, 1)
	config.BeforeAcquire = func(ctx context.Context, _ *pgx.Conn) bool {
		if !hasAcquired.Swap(true) {
			select {
			case <-taken:
			case <-ctx.Done():
			}
			outcome <- ctx.Err()
		}
		return true
	}
	hasAcquired.Store(true)
	pool, err := pgxpool.NewWithConfig(f.ctx, config)
	f.ok(err)
	defer pool.Close()
	f.ok(pool.Ping(f.ctx))
	hasAcquired.Store(false)

	db := fencedpgx.Wrap(pool)
	f.ok(db.Fences().Hold(f.ctx, report, f.key, expired{}, func(ctx context.Context) error {
		close(taken)
		f.ok(<-outcome)
		return exec(ctx, pgxDatabase{db}, f.insert())
	}))
	f.equal(pool.Stat().NewConnsCount(), int64(1))
	f.eventually("select count(*) = 1 from pg_stat_activity where application_name = '" + f.key + "'")
}

func TestPgxFullPoolFromNew2GetsSpareConnectionsWithItsHooks(t *testing.T) {
	f := setUp(t, "1")
	var connections atomic.Int32
	count := func(context.Context, *pgx.Conn) error { connections.Add(1); return nil }
	pool, err := pgxpool.New2(f.ctx, url()+"&pool_max_conns=1", pgxpool.Options{AfterConnect: count})
	f.ok(err)
	defer pool.Close()
	db := fencedpgx.Wrap(pool)
	f.db, f.fences = pgxDatabase{db}, db.Fences()

	only, err := pool.Acquire(f.ctx)
	f.ok(err)
	defer only.Release()
	f.ok(f.hold(func(context.Context) error { return nil }))
	only.Release()
	f.equal(connections.Load() > 1, true)
	f.equal(pool.Config().New2Options.MaxConns, int32(0))

	f.ok(f.hold(f.write))
	f.is(f.staleHold(f.write), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 1)
}
