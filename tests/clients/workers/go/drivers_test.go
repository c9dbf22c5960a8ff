package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/lib/pq"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedsql"
)

func TestAnyTakeWorksWhileTransactionsExhaustThePool(t *testing.T) {
	const size = 10
	f := setUp(t, strconv.Itoa(size))
	var begun sync.WaitGroup
	begun.Add(size)
	results := make(chan error, size)
	for i := range size {
		go func(key string) {
			results <- f.db.transaction(f.ctx, func(tx database) error {
				begun.Done()
				begun.Wait()
				return f.fences.Hold(f.ctx, report, key, expired{}, func(ctx context.Context) error { return exec(ctx, tx, f.insert()) })
			})
		}(f.key + strconv.Itoa(i))
	}
	for range size {
		f.ok(<-results)
	}
	f.equal(f.rows(), size)
}

func TestAnyTransactionKeepsItsClaimAfterARollbackToASavepoint(t *testing.T) {
	f := setUp(t, "3")
	f.is(f.db.transaction(f.ctx, func(tx database) error {
		f.ok(exec(f.ctx, tx, "savepoint early"))
		f.isLost(f.hold(func(ctx context.Context) error {
			f.ok(exec(ctx, tx, "savepoint late"))
			f.takeOver()
			return nil
		}))
		if err := exec(f.ctx, tx, "rollback to savepoint early"); err != nil {
			return err
		}
		return exec(f.ctx, tx, f.insert())
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

func TestAnyTransactionKeepsItsClaimInAnotherHoldsContext(t *testing.T) {
	f := setUp(t, "3")
	f.is(f.db.transaction(f.ctx, func(tx database) error {
		return f.hold(func(ctx context.Context) error {
			f.takeOver()
			return f.fences.Hold(f.ctx, report, f.key+"2", expired{}, func(other context.Context) error {
				if err := exec(ctx, tx, "savepoint joined"); err != nil {
					return err
				}
				return exec(other, tx, f.insert())
			})
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

// Without a trigger's claim or a check, the last statement would land.
func TestPgxRejectsStatementsThatFollowTheEndOfTheirTransaction(t *testing.T) {
	f := setUp(t, "3")
	f.isLost(f.staleHold(func(ctx context.Context) error {
		for _, queries := range [][]string{
			{"commit and chain", f.insert(), "commit and chain"},
			{"savepoint a", "rollback to a", f.insert()},
		} {
			var batch pgx.Batch
			for _, query := range queries {
				batch.Queue(query)
			}
			f.fails(f.db.(pgxDatabase).db.SendBatch(ctx, &batch).Close(), "transaction API")
		}
		f.fails(exec(ctx, f.db, "select 1; end; "+f.insert()), "transaction API")
		return nil
	}))
	f.equal(f.rows(), 0)
}

func TestStdlibLeavesATransactionOfSQLTextOpen(t *testing.T) { leavesOpen(setUp(t, "3"), "begin") }

func TestPqLeavesATransactionOfSQLTextOpen(t *testing.T) {
	leavesOpen(setUp(t, "3"), "/* tag */ start transaction")
}

func leavesOpen(f fixture, begin string) {
	db := sqlDatabase{f.conn()}
	read := func(ctx context.Context) error { return exec(ctx, db, "select 1") }
	f.ok(exec(f.ctx, db, "begin"))
	f.ok(exec(f.ctx, db, "rollback"))
	f.ok(f.hold(read))
	f.ok(exec(f.ctx, db, begin))
	f.ok(exec(f.ctx, db, f.insert()))
	f.fails(f.hold(func(ctx context.Context) error { return exec(ctx, db, f.insert()) }), "transaction API")
	f.ok(exec(f.ctx, db, "rollback"))
	f.equal(f.rows(), 0)
}

func TestPqCopiesOutsideAHold(t *testing.T) {
	f := setUp(t, "1")
	_, err := f.db.do(f.ctx, []string{"copy", f.key, "plain"})
	f.ok(err)
	f.equal(f.rows(), 1)
}

func TestPqCopiesWithoutAContextInATransactionOfTheHold(t *testing.T) {
	f := setUp(t, "3")
	f.is(f.hold(func(ctx context.Context) error {
		copyRow := func(tx database) error {
			_, err := tx.do(context.Background(), []string{"copy", f.key, "held"})
			return err
		}
		f.ok(f.db.transaction(ctx, copyRow))
		f.takeOver()
		return f.db.transaction(ctx, copyRow)
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 1)
}

func TestPqRejectsAHoldsRowInACopyWithoutItsClaim(t *testing.T) {
	f := setUp(t, "3")
	tx, err := f.sqlDB().Begin()
	f.ok(err)
	defer tx.Rollback()
	statement, err := tx.Prepare(pq.CopyIn("items", "run"))
	f.ok(err)
	defer statement.Close()
	err = f.hold(func(ctx context.Context) error {
		_, err := statement.ExecContext(ctx, f.key)
		return err
	})
	f.equal(err != nil && strings.Contains(err.Error(), "PrepareContext"), true)
}

type closingConnector struct {
	driver.Connector
	closed int
}

func (c *closingConnector) Close() error {
	c.closed++
	return nil
}

func TestPqConnectorIsClosedWithItsPool(t *testing.T) {
	f := setUp(t, "1")
	inner, err := pq.NewConnector(url())
	f.ok(err)
	connector := &closingConnector{Connector: inner}
	db, _ := fencedsql.OpenDB(connector)
	f.ok(db.Close())
	f.equal(connector.closed, 1)
}

func TestPgxRowIsTheDriversOutsideAHold(t *testing.T) {
	f := setUp(t, "1")
	// These bytes would point into a buffer that is already reused.
	var bytes pgtype.DriverBytes
	err := f.db.(pgxDatabase).db.QueryRow(f.ctx, "select 'a'::bytea").Scan(&bytes)
	f.equal(err != nil && strings.Contains(err.Error(), "DriverBytes"), true)
}

func TestStdlibScansInAHoldAsOutsideOne(t *testing.T) {
	f := setUp(t, "1")
	const query = "select array['a', 'b']"
	var outside, inside []string
	// Older versions of pgx cannot scan into a slice.
	expected := f.plain.QueryRowContext(f.ctx, query).Scan(&outside)
	err := f.hold(func(ctx context.Context) error { return f.sqlDB().QueryRowContext(ctx, query).Scan(&inside) })
	f.equal(fmt.Sprint(inside, err), fmt.Sprint(outside, expected))
}

func TestStdlibCommitsAfterTheLastRow(t *testing.T) { commitsAfterTheLastRow(setUp(t, "3")) }

func TestPqCommitsAfterTheLastRow(t *testing.T) { commitsAfterTheLastRow(setUp(t, "3")) }

// sql.Rows discards the error of the Close that follows the last row, so a failed commit must be that row's error.
func commitsAfterTheLastRow(f fixture) {
	db := f.conn()
	f.ok(exec(f.ctx, sqlDatabase{db}, "create temporary table once (id text unique deferrable initially deferred)"))
	insert := func(ctx context.Context) error {
		rows, err := db.QueryContext(ctx, "insert into once values ($1) returning id", f.key)
		f.ok(err)
		defer rows.Close()
		f.equal(rows.Next(), true)
		f.equal(rows.Next(), false)
		return rows.Err()
	}
	f.ok(f.hold(insert))
	f.fails(f.hold(insert), "duplicate key")
}

func TestMySQLRawConnectionRunsStatements(t *testing.T) {
	f := setUp(t, "1")
	conn, err := f.sqlDB().Conn(f.ctx)
	f.ok(err)
	defer conn.Close()
	f.ok(conn.Raw(func(driverConn any) error {
		execer, ok := driverConn.(driver.Execer)
		f.equal(ok, true)
		_, err := execer.Exec(f.insert(), nil)
		return err
	}))
	f.equal(f.rows(), 1)
}

func TestMySQLErrorIsTheDriversOutsideAHold(t *testing.T) {
	f := setUp(t, "1")
	f.ok(f.db.transaction(f.ctx, func(tx database) error {
		f.ok(exec(f.ctx, tx, f.insert()))
		// The application may have a table of that name.
		err := exec(f.ctx, tx, `signal sqlstate 'HY000' set mysql_errno = 1020, message_text = "Record has changed since last read in table 'fences'"`)
		_, isUnchanged := err.(*mysql.MySQLError)
		f.equal(isUnchanged, true)
		return nil
	}))
	f.equal(f.rows(), 1)
}

func TestPqTakeReplacesConnectionsThatTheServerHasClosed(t *testing.T) {
	f := setUp(t, "3")
	var id int
	f.ok(f.sqlDB().QueryRow("select pg_backend_pid()").Scan(&id))
	var isEnded sql.NullBool
	f.ok(f.plain.QueryRow("select pg_terminate_backend($1, 60000)", id).Scan(&isEnded))
	f.ok(f.hold(f.write))
}

func TestMySQLConnectionStaysInAutocommitModeIfCommitsChain(t *testing.T) {
	f := setUp(t, "3")
	db := sqlDatabase{f.conn()}
	write := func(ctx context.Context) error { return exec(ctx, db, f.insert()) }
	f.ok(exec(f.ctx, db, "set completion_type = 'CHAIN'"))

	f.ok(f.hold(write))
	f.ok(write(f.ctx))
	f.equal(f.rows(), 2)

	f.is(f.staleHold(write), fencedlock.ErrLostOwnership)
	f.ok(write(f.ctx))
	f.equal(f.rows(), 3)
}
