package main

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	fencedlock "fencedlock.dev/clients/go"
)

// test_go.py runs these tests once for each integration, and selects them by the first word of their names.
var access = os.Getenv("ACCESS")

const (
	report  = "test/report"
	timeout = 2 * time.Minute
)

// fixture has a key of its own.
type fixture struct {
	*testing.T
	ctx    context.Context
	key    string
	db     database
	fences *fencedlock.Fences
	// plain is a pool without the library.
	plain *sql.DB
}

func url() string { return urlOf(access, os.Getenv("PORT"), os.Getenv("DATABASE"), "direct") }

func setUp(t *testing.T, poolSize string) fixture {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	t.Cleanup(cancel)
	f := fixture{T: t, ctx: ctx, key: randomText()}
	db, fences, closePool, err := openers[access](url(), poolSize)
	f.ok(err)
	t.Cleanup(closePool)
	f.db, f.fences = db, fences
	f.plain, err = sql.Open(map[string]string{"pgx": "pgx", "sql": "pgx", "sql-pq": "postgres", "sql-mysql": "mysql"}[access], url())
	f.ok(err)
	t.Cleanup(func() { f.plain.Close() })
	return f
}

func (f fixture) ok(err error) {
	f.Helper()
	f.is(err, nil)
}

func (f fixture) is(err error, expected ...error) {
	f.Helper()
	for _, target := range expected {
		if !errors.Is(err, target) {
			f.Fatalf("expected %v, got %v", target, err)
		}
	}
}

func (f fixture) equal(got, expected any) {
	f.Helper()
	if got != expected {
		f.Fatalf("expected %v, got %v", expected, got)
	}
}

func (f fixture) sqlDB() *sql.DB { return f.db.(sqlDatabase).db.(*sql.DB) }

func (f fixture) insert() string { return "insert into items (run) values ('" + f.key + "')" }

func exec(ctx context.Context, db database, statement string) error {
	_, err := db.do(ctx, []string{"exec", statement})
	return err
}

func (f fixture) write(ctx context.Context) error { return exec(ctx, f.db, f.insert()) }

func (f fixture) rows() (count int) {
	f.Helper()
	f.ok(f.plain.QueryRowContext(f.ctx, "select count(*) from items where run = '"+f.key+"'").Scan(&count))
	return count
}

// expired is a lock that admits everyone.
type expired struct{}

func (expired) Acquire(context.Context) error { return nil }
func (expired) Release(context.Context) error { return nil }

func (f fixture) hold(work func(context.Context) error) error {
	return f.fences.Hold(f.ctx, report, f.key, expired{}, work)
}

// takeOver takes the fence as a successor would.
func (f fixture) takeOver() {
	f.Helper()
	f.ok(f.hold(func(context.Context) error { return nil }))
}

// isLost expects the error of a hold that another worker has taken over, although its work has returned none.
func (f fixture) isLost(err error) {
	f.Helper()
	f.is(err, fencedlock.ErrLostOwnership)
	f.fails(err, "was lost before it ended")
}

func (f fixture) fails(err error, text string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		f.Fatalf("expected an error with %q, got %v", text, err)
	}
}

// staleHold runs work as a former owner.
func (f fixture) staleHold(work func(context.Context) error) error {
	return f.hold(func(ctx context.Context) error {
		f.takeOver()
		return work(ctx)
	})
}

func (f fixture) conn() *sql.Conn {
	conn, err := f.sqlDB().Conn(f.ctx)
	f.ok(err)
	f.Cleanup(func() { conn.Close() })
	return conn
}

// eventually repeats a query until its value is true.
func (f fixture) eventually(query string) {
	f.Helper()
	for isTrue := false; !isTrue; time.Sleep(10 * time.Millisecond) {
		f.ok(f.plain.QueryRowContext(f.ctx, query).Scan(&isTrue))
	}
}
