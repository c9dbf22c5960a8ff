package main

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedsql"
)

func runOn(db interface {
	Exec(string, ...any) (sql.Result, error)
}) func(string) error {
	return func(statement string) error {
		_, err := db.Exec(statement)
		return err
	}
}

func (f fixture) claimOf(db *sql.DB) (claim string) {
	query := "select coalesce(current_setting('fencedlock.claim', true), '')"
	if access == "sql-mysql" {
		query = "select coalesce(@fencedlock_claim, '')"
	}
	f.ok(db.QueryRow(query).Scan(&claim))
	return claim
}

func TestAnyCheckFencesAnUnwrappedPool(t *testing.T) {
	f := setUp(t, "3")
	f.plain.SetMaxOpenConns(1)
	if access == "sql-mysql" {
		// Otherwise the write before Check might have begun a snapshot.
		f.ok(runOn(f.plain)("set session transaction isolation level read committed"))
	}
	f.isLost(f.fences.WithRequireCheck().Hold(f.ctx, report, f.key, expired{}, func(ctx context.Context) error {
		for _, expected := range []error{nil, fencedlock.ErrLostOwnership} {
			tx, err := f.plain.Begin()
			f.ok(err)
			run := runOn(tx)
			f.ok(run(f.insert()))
			f.is(f.fences.Check(ctx, run, func() error { return run(f.insert()) }), expected)
			// A caller that ignores the refusal commits nothing either.
			_ = run(f.insert())
			_ = tx.Commit()
			f.equal(f.rows(), 3)
			f.equal(f.claimOf(f.plain), "")
			f.takeOver()
		}
		return nil
	}))
}

func TestAnyCheckRejectsWhatItCannotFence(t *testing.T) {
	f := setUp(t, "3")
	f.plain.SetMaxOpenConns(1)
	run := runOn(f.plain)
	check := func(ctx context.Context) error {
		return f.fences.Check(ctx, run, func() error { return run(f.insert()) })
	}
	f.equal(strings.Contains(f.hold(check).Error(), "an open transaction"), true)
	f.equal(strings.Contains(check(f.ctx).Error(), "without a hold"), true)
	f.equal(f.rows(), 0)
	f.equal(f.claimOf(f.plain), "")
}

func TestAnyCheckLeavesAWrappedTransactionItsClaim(t *testing.T) {
	f := setUp(t, "3")
	f.ok(f.hold(func(ctx context.Context) error {
		return f.db.transaction(ctx, func(tx database) error {
			f.ok(f.fences.Check(ctx, func(statement string) error { return exec(ctx, tx, statement) }, func() error { return nil }))
			f.ok(exec(ctx, tx, f.insert()))
			claim, err := tx.do(ctx, []string{"query", "select claim from items where run = '" + f.key + "'"})
			f.equal(claim, fencedlock.Claims(ctx))
			return err
		})
	}))
}

func TestAnyHoldThatChecksNothingFailsOnRequest(t *testing.T) {
	f := setUp(t, "3")
	hold := func(work func(context.Context) error) error {
		return f.fences.WithRequireCheck().Hold(f.ctx, report, f.key, expired{}, work)
	}
	withoutContext := func(context.Context) error { return f.write(f.ctx) }
	f.is(hold(withoutContext), fencedlock.ErrNothingChecked)
	f.is(hold(withoutContext), fencedlock.ErrNothingChecked)
	f.ok(f.hold(withoutContext))
	f.ok(hold(f.write))
	f.equal(hold(func(context.Context) error { return fs.ErrClosed }), fs.ErrClosed)
}

func TestMySQLCheckTellsAnOldSnapshotFromATakeover(t *testing.T) {
	f := setUp(t, "3")
	f.plain.SetMaxOpenConns(1)
	read := func() *sql.Tx {
		tx, err := f.plain.Begin()
		f.ok(err)
		f.ok(runOn(tx)("select count(*) from items"))
		return tx
	}
	write := func(ctx context.Context, tx *sql.Tx) error {
		defer tx.Rollback()
		return f.fences.Check(ctx, runOn(tx), func() error { return runOn(tx)(f.insert()) })
	}

	early := read()
	f.isLost(f.hold(func(ctx context.Context) error {
		f.is(write(ctx, early), fencedlock.ErrStaleSnapshot)
		unused, err := f.plain.Begin()
		f.ok(err)
		f.ok(write(ctx, unused))

		overtaken := read()
		f.takeOver()
		err = write(ctx, overtaken)
		f.is(err, fencedlock.ErrLostOwnership)
		f.equal(errors.Is(err, fencedlock.ErrStaleSnapshot), false)
		return nil
	}))
}

func TestPqHoldWithFencingOffRequiresNoCheck(t *testing.T) {
	f := setUp(t, "3")
	fences := f.fences.WithFencing(fencedlock.Off).WithRequireCheck()
	f.ok(fences.Hold(f.ctx, "test/unguarded", f.key, expired{}, func(ctx context.Context) error {
		return fences.Check(ctx, nil, func() error {
			_, err := f.db.do(ctx, []string{"copy", f.key, "off"})
			return err
		})
	}))
	f.equal(f.rows(), 1)
}

func TestStdlibConnectionCopiesUnderCheck(t *testing.T) {
	f := setUp(t, "3")
	conn, err := f.sqlDB().Conn(f.ctx)
	f.ok(err)
	defer conn.Close()
	copyRow := func(ctx context.Context) error {
		return conn.Raw(func(driverConn any) error {
			return pgx.BeginFunc(ctx, fencedsql.Unwrap(driverConn).(*stdlib.Conn).Conn(), func(tx pgx.Tx) error {
				return f.fences.Check(ctx, func(statement string) error { return exec(ctx, pgxDatabase{tx}, statement) }, func() error {
					_, err := pgxDatabase{tx}.do(ctx, []string{"copy", f.key, "raw"})
					return err
				})
			})
		})
	}
	f.is(f.hold(func(ctx context.Context) error {
		f.ok(copyRow(ctx))
		f.takeOver()
		return copyRow(ctx)
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 1)
}

// fieldError stands for the errors of Bun and go-pg.
type fieldError map[byte]string

func (e fieldError) Error() string           { return e['M'] }
func (e fieldError) Field(field byte) string { return e[field] }

func TestStdlibCheckRecognisesARefusalByItsFields(t *testing.T) {
	f := setUp(t, "3")
	f.ok(f.hold(func(ctx context.Context) error {
		f.is(f.fences.Check(ctx, func(string) error { return nil }, func() error { return fieldError{'C': "FL002"} }), fencedlock.ErrLostOwnership)
		return nil
	}))
}
