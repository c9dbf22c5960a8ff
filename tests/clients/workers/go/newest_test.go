package main

// These tests need calls that the oldest supported drivers lack.

import (
	"log"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedpgx"
)

// logged passes each line of a log to a function.
type logged func(line string)

func (l logged) Write(line []byte) (int, error) {
	l(string(line))
	return len(line), nil
}

func TestPgxTakeWaitsForAFullPoolFromNew2(t *testing.T) {
	f := setUp(t, "1")
	pool, err := pgxpool.New2(f.ctx, url()+"&pool_max_conns=1", pgxpool.Options{})
	f.ok(err)
	defer pool.Close()
	db := fencedpgx.Wrap(pool)
	f.db, f.fences = pgxDatabase{db}, db.Fences()
	f.ok(f.hold(f.write))

	only, err := pool.Acquire(f.ctx)
	f.ok(err)
	defer only.Release()
	defer log.SetOutput(log.Writer())
	log.SetOutput(logged(func(line string) {
		if strings.Contains(line, "pgxpool.New2") {
			only.Release()
		}
	}))
	f.ok(f.hold(f.write))

	f.is(f.staleHold(f.write), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 2)
}
