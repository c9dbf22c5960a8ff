package main

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"

	fencedlock "fencedlock.dev/clients/go"
)

// These tests need a guard without triggers.

func (f fixture) openPool(url string) database {
	db, _, closePool, err := openers[access](url, "1")
	f.ok(err)
	f.Cleanup(closePool)
	return db
}

func TestCheckedAnyOwnersLoseNoUpdate(t *testing.T) {
	const workers, increments = 3, 5
	f := setUp(t, "3")
	f.ok(exec(f.ctx, f.db, "insert into counters values ('"+f.key+"', 0)"))
	read := []string{"query", "select concat('', n) from counters where run = '" + f.key + "'"}
	increment := func(ctx context.Context) error {
		value, err := f.db.do(ctx, read)
		if err != nil {
			return err
		}
		return exec(ctx, f.db, "update counters set n = "+value+" + 1 where run = '"+f.key+"'")
	}
	results := make(chan error, workers)
	for range workers {
		go func() {
			for done := 0; done < increments; {
				// The hold may also be lost after its write has committed.
				err := f.hold(func(ctx context.Context) error {
					err := increment(ctx)
					if err == nil {
						done++
					}
					return err
				})
				if err != nil && !errors.Is(err, fencedlock.ErrLostOwnership) {
					results <- err
					return
				}
			}
			results <- nil
		}()
	}
	for range workers {
		f.ok(<-results)
	}
	value, err := f.db.do(f.ctx, read)
	f.ok(err)
	f.equal(value, strconv.Itoa(workers*increments))
}

func TestCheckedAnySecondPoolIsCheckedUnlessItHasNoGuard(t *testing.T) {
	f := setUp(t, "3")
	name := "postgres"
	if access == "sql-mysql" {
		name = "stranger"
	}
	same, unguarded := f.openPool(url()), f.openPool(urlOf(access, os.Getenv("PORT"), name, "direct"))
	f.is(f.staleHold(func(ctx context.Context) error {
		f.ok(exec(ctx, unguarded, "select 1"))
		f.ok(unguarded.transaction(ctx, func(tx database) error { return exec(ctx, tx, "select 1") }))
		return exec(ctx, same, f.insert())
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

func TestCheckedPostgresTextThatBeginsWithASettingIsCheckedAtTheCommit(t *testing.T) {
	f := setUp(t, "3")
	text := "set transaction isolation level repeatable read; " + f.insert()
	f.ok(f.hold(func(ctx context.Context) error { return exec(ctx, f.db, text) }))
	f.isLost(f.staleHold(func(ctx context.Context) error {
		f.is(exec(ctx, f.db, text), fencedlock.ErrLostOwnership)
		for _, ending := range []string{"", "; commit and chain"} {
			f.is(f.db.transaction(ctx, func(tx database) error { return exec(ctx, tx, "set local work_mem = '1MB'; "+f.insert()+ending) }),
				fencedlock.ErrLostOwnership)
		}
		return nil
	}))
	f.equal(f.rows(), 1)
}

func TestCheckedPostgresRejectsOtherWaysToCommit(t *testing.T) {
	f := setUp(t, "3")
	f.ok(f.hold(func(ctx context.Context) error {
		f.fails(exec(ctx, f.db, "select 1; end; "+f.insert()), "transaction API")
		f.fails(exec(ctx, f.db, "prepare transaction 'a'"), "transaction API")
		return exec(ctx, f.db, "create function pg_temp.one() returns int language sql begin atomic select case when true then 1 end; end")
	}))
	f.equal(f.rows(), 0)
}

func TestCheckedPostgresRefusalKeepsTheConnection(t *testing.T) {
	f := setUp(t, "1")
	backend := func() string {
		id, err := f.db.do(f.ctx, []string{"query", "select pg_backend_pid()::text"})
		f.ok(err)
		return id
	}
	before := backend()
	f.is(f.staleHold(f.write), fencedlock.ErrLostOwnership)
	f.equal(backend(), before)
}

func TestCheckedPgxCommitChecksTheWritesOfTheRawConnection(t *testing.T) {
	f := setUp(t, "3")
	f.is(f.staleHold(func(ctx context.Context) error {
		return pgx.BeginFunc(ctx, f.db.(pgxDatabase).db, func(tx pgx.Tx) error {
			_, err := tx.Conn().Exec(ctx, f.insert())
			f.ok(err)
			return nil
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

func TestCheckedPgxEntersAgainAfterANestedRollback(t *testing.T) {
	f := setUp(t, "3")
	f.is(f.hold(func(ctx context.Context) error {
		return f.db.transaction(ctx, func(tx database) error {
			f.is(tx.transaction(ctx, func(nested database) error {
				f.ok(exec(ctx, nested, f.insert()))
				return errRollback
			}), errRollback)
			f.takeOver()
			return exec(ctx, tx, f.insert())
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

func TestCheckedMySQLTransactionThatAProcedureHasEndedBeginsAgain(t *testing.T) {
	f := setUp(t, "3")
	f.ok(exec(f.ctx, f.db, "create procedure p"+f.key+"() commit"))
	f.is(f.hold(func(ctx context.Context) error {
		f.fails(exec(ctx, f.db, "call p"+f.key+"()"), "AllowProcedures")
		ctx = fencedlock.AllowProcedures(ctx)
		return f.db.transaction(ctx, func(tx database) error {
			f.ok(exec(ctx, tx, "call p"+f.key+"()"))
			f.ok(exec(ctx, tx, f.insert()))
			f.equal(f.rows(), 0)
			f.ok(exec(ctx, tx, "call p"+f.key+"()"))
			f.takeOver()
			return exec(ctx, tx, f.insert())
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 1)
}

func TestCheckedMySQLTransactionThatADeadlockHasEndedBeginsAgain(t *testing.T) {
	f := setUp(t, "3")
	f.ok(exec(f.ctx, f.db, "insert into counters values ('a"+f.key[1:]+"', 0), ('b"+f.key[1:]+"', 0)"))
	update := func(row string) string { return "update counters set n = n + 1 where run = '" + row + f.key[1:] + "'" }
	rival, err := f.plain.Begin()
	f.ok(err)
	defer rival.Rollback()
	// The server ends the transaction that has written less.
	for range 20 {
		f.ok(runOn(rival)(update("a")))
		f.ok(runOn(rival)(f.insert()))
	}
	f.is(f.hold(func(ctx context.Context) error {
		return f.db.transaction(ctx, func(tx database) error {
			f.ok(exec(ctx, tx, update("b")))
			result := make(chan error, 1)
			go func() { result <- runOn(rival)(update("b")) }()
			f.fails(exec(ctx, tx, update("a")), "Deadlock")
			f.ok(<-result)
			f.takeOver()
			return exec(ctx, tx, f.insert())
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

// The driver prepares each statement that has arguments.
func TestCheckedMySQLTransactionThatAFailedPrepareHasEndedBeginsAgain(t *testing.T) {
	f := setUp(t, "3")
	a, b := "a"+f.key, "b"+f.key
	f.ok(runOn(f.plain)("create table " + a + " (n int); create table " + b + " (n int)"))
	f.is(f.hold(func(ctx context.Context) error {
		return f.db.transaction(ctx, func(tx database) error {
			f.ok(exec(ctx, tx, "select * from "+b))
			drop, result := "drop table "+a+", "+b, make(chan error, 1)
			go func() { result <- runOn(f.plain)(drop) }()
			f.eventually("select count(*) from information_schema.processlist where state like '%metadata lock' and info = '" + drop + "'")
			_, err := tx.do(ctx, []string{"bind", "select * from " + a + " where n = ?", "1"})
			f.fails(err, "Deadlock")
			f.ok(<-result)
			f.takeOver()
			return exec(ctx, tx, f.insert())
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

func TestCheckedMySQLLeavesATransactionOfSQLTextOpen(t *testing.T) {
	leavesOpen(setUp(t, "3"), "begin")
	leavesOpen(setUp(t, "3"), "set autocommit = 0")
}

func TestCheckedMySQLSnapshotDependsOnTheTransactionsOwnLevel(t *testing.T) {
	f := setUp(t, "3")
	conn := f.conn()
	for _, test := range []struct {
		before, inside string
		level          sql.IsolationLevel
		expected       error
	}{
		{"set session transaction isolation level repeatable read", "do 0", sql.LevelReadCommitted, nil},
		{"do 0", "set session transaction isolation level read committed", sql.LevelDefault, fencedlock.ErrStaleSnapshot},
		{"do 0", "do 0", sql.LevelDefault, nil},
		{"do 0", "do 0", sql.LevelRepeatableRead, fencedlock.ErrStaleSnapshot},
		{"set transaction isolation level repeatable read", "do 0", sql.LevelDefault, fencedlock.ErrStaleSnapshot},
	} {
		f.ok(exec(f.ctx, sqlDatabase{conn}, test.before))
		tx, err := conn.BeginTx(f.ctx, &sql.TxOptions{Isolation: test.level})
		f.ok(err)
		f.ok(runOn(tx)("select count(*) from items"))
		f.ok(runOn(tx)(test.inside))
		f.is(f.hold(func(ctx context.Context) error { return exec(ctx, sqlDatabase{tx}, f.insert()) }), test.expected)
		f.is(tx.Commit(), test.expected)
	}
	f.equal(f.rows(), 2)
}

func TestCheckedMySQLStatementWithArgumentsGetsOneTransaction(t *testing.T) {
	f := setUp(t, "3")
	conn := f.conn()
	begins := func() (count int) {
		f.ok(conn.QueryRowContext(f.ctx, "show session status like 'Com_begin'").Scan(new(string), &count))
		return count
	}
	f.ok(f.hold(func(ctx context.Context) error {
		bind := []string{"bind", "insert into items (run) values (?)", f.key}
		_, err := sqlDatabase{conn}.do(ctx, bind)
		f.ok(err)
		before := begins()
		_, err = sqlDatabase{conn}.do(ctx, bind)
		f.equal(begins()-before, 1)
		return err
	}))
	f.equal(f.rows(), 2)
}

func TestCheckedMySQLRejectsHiddenCommits(t *testing.T) {
	f := setUp(t, "3")
	f.ok(f.hold(func(ctx context.Context) error {
		for _, text := range []string{
			"/*!50000 truncate unguarded */", "select 1 # '\n; commit -- '", "select 1--1; commit", "set names utf8mb4, @@session.autocommit = 0",
			"set `autocommit` = 1",
			"set statement max_statement_time = 1 for truncate unguarded", "rollback to s; " + f.insert(), "xa start 'a'", "analyze table items",
		} {
			f.fails(exec(ctx, f.db, text), "cannot be checked")
		}
		return exec(ctx, f.db, "(select /*+ a */ 'it''s; commit', \"; commit\" /*!50000 , 1 */) # ; commit")
	}))
}

func TestCheckedMySQLCheckRefusesATransactionThatReadBeforeItsHold(t *testing.T) {
	f := setUp(t, "3")
	f.plain.SetMaxOpenConns(1)
	for _, test := range []struct {
		level, before string
		expected      error
		rows          int
	}{
		{"repeatable read", "select count(*) from items", fencedlock.ErrStaleSnapshot, 0},
		{"repeatable read", "do 0", nil, 2},
		{"read committed", "select count(*) from items", nil, 4},
	} {
		f.ok(runOn(f.plain)("set session transaction isolation level " + test.level))
		tx, err := f.plain.Begin()
		f.ok(err)
		run := runOn(tx)
		f.ok(run(test.before))
		f.is(f.hold(func(ctx context.Context) error {
			write := func() error { return f.fences.Check(ctx, run, func() error { return run(f.insert()) }) }
			return f.fences.Check(ctx, run, func() error { return errors.Join(write(), write()) })
		}), test.expected)
		f.ok(tx.Commit())
		f.equal(f.rows(), test.rows)
	}
}

func TestCheckedMySQLCheckReportsWorkThatEndsTheTransaction(t *testing.T) {
	f := setUp(t, "3")
	f.plain.SetMaxOpenConns(1)
	tx, err := f.plain.Begin()
	f.ok(err)
	run := runOn(tx)
	f.fails(f.hold(func(ctx context.Context) error {
		return f.fences.Check(ctx, run, func() error { return run("drop table if exists missing") })
	}), "ended inside Check")
	f.ok(tx.Rollback())
	f.equal(f.claimOf(f.plain), "")
}

func TestCheckedMySQLCheckLeavesAWrappedTransactionItsLevel(t *testing.T) {
	f := setUp(t, "3")
	conn := f.conn()
	f.ok(exec(f.ctx, sqlDatabase{conn}, "set session transaction isolation level read committed"))
	tx, err := conn.BeginTx(f.ctx, nil)
	f.ok(err)
	defer tx.Rollback()
	f.ok(f.hold(func(ctx context.Context) error {
		f.ok(f.fences.Check(ctx, func(statement string) error { return exec(ctx, sqlDatabase{tx}, statement) }, func() error { return nil }))
		return f.fences.Hold(ctx, report, f.key+"2", expired{}, func(ctx context.Context) error { return exec(ctx, sqlDatabase{tx}, f.insert()) })
	}))
}

func TestCheckedPostgresCheckReportsWorkThatEndsTheTransaction(t *testing.T) {
	f := setUp(t, "3")
	tx, err := f.plain.Begin()
	f.ok(err)
	defer tx.Rollback()
	run := runOn(tx)
	f.fails(f.hold(func(ctx context.Context) error {
		return f.fences.Check(ctx, run, func() error { return run("commit and chain") })
	}), "ended inside Check")
}
