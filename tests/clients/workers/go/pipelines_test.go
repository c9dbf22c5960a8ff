package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedpgx"
	"fencedlock.dev/clients/go/fencedsql"
)

const insertRun = "insert into items (run) values ($1) returning run"

// onlyOwnerWrites runs each write as the owner, and then as a former owner.
func (f fixture) onlyOwnerWrites(writes ...func(context.Context) error) {
	f.Helper()
	before := f.rows()
	for _, write := range writes {
		f.ok(f.hold(write))
		f.isLost(f.staleHold(func(ctx context.Context) error {
			f.is(write(ctx), fencedlock.ErrLostOwnership)
			return nil
		}))
	}
	f.equal(f.rows()-before, len(writes))
}

func (f fixture) pgxWrites(db fencedpgx.Querier) []func(context.Context) error {
	exec := func(sql string, args ...any) func(context.Context) error {
		return func(ctx context.Context) error {
			tag, err := db.Exec(ctx, sql, args...)
			f.equal(tag.RowsAffected() == 1, err == nil)
			return err
		}
	}
	query := func(args ...any) func(context.Context) error {
		return func(ctx context.Context) error {
			var run string
			err := db.QueryRow(ctx, insertRun, args...).Scan(&run)
			f.equal(run == f.key, err == nil)
			return err
		}
	}
	batch := func(ctx context.Context) error {
		var batch pgx.Batch
		var run string
		batch.Queue(insertRun, f.key).QueryRow(func(row pgx.Row) error { return row.Scan(&run) })
		err := db.SendBatch(ctx, &batch).Close()
		f.equal(run == f.key, err == nil)
		return err
	}

	return []func(context.Context) error{
		exec(f.insert() + " -- a comment"),
		exec(insertRun, f.key),
		exec(insertRun, pgx.QueryExecModeExec, f.key),
		exec("insert into items (run) values (@run)", pgx.NamedArgs{"run": f.key}),
		query(f.key),
		query(pgx.QueryResultFormats{pgx.TextFormatCode}, f.key),
		batch,
	}
}

func TestPgxChecksEachKindOfArgumentInEachMode(t *testing.T) {
	f := setUp(t, "1")
	for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
		t.Log(mode)
		// This pool has issued no claim, so it cannot know that its database has the guard.
		other := f.openPool(url() + "&default_query_exec_mode=" + mode)
		f.onlyOwnerWrites(f.pgxWrites(other.(pgxDatabase).db)...)
	}
	f.onlyOwnerWrites(f.pgxWrites(f.db.(pgxDatabase).db)...)
}

func TestPgxFencesASingleConnectionAndItsNamedStatements(t *testing.T) {
	f := setUp(t, "1")
	conn, err := pgx.Connect(f.ctx, url())
	f.ok(err)
	defer conn.Close(f.ctx)
	_, err = conn.Prepare(f.ctx, "insert-item", f.insert())
	f.ok(err)

	db := fencedpgx.Wrap(conn)
	f.fences = db.Fences()
	f.onlyOwnerWrites(func(ctx context.Context) error { return exec(ctx, pgxDatabase{db}, "insert-item") })
}

func TestPgxPipelineKeepsTheErrorsOfAStatementAndItsCommit(t *testing.T) {
	f := setUp(t, "1")
	db := f.db.(pgxDatabase).db
	f.ok(exec(f.ctx, f.db, "create temporary table once (n int unique deferrable initially deferred); insert into once values (1)"))

	f.ok(f.hold(func(ctx context.Context) error {
		for statement, state := range map[string]string{"insert into once values ($1) returning n": "23505", "select $1::int from missing": "42P01"} {
			_, execErr := db.Exec(ctx, statement, 1)
			for _, err := range []error{execErr, db.QueryRow(ctx, statement, 1).Scan(new(int))} {
				server, isUnwrapped := err.(*pgconn.PgError)
				f.equal(isUnwrapped && server.Code == state, true)
			}
		}
		return nil
	}))
}

func TestCheckedPgxTransactionOutlivesAnArgumentThatCannotBeEncoded(t *testing.T) {
	f := setUp(t, "3")
	f.ok(f.hold(func(ctx context.Context) error {
		return pgx.BeginFunc(ctx, f.db.(pgxDatabase).db, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, insertRun, make(chan int))
			f.fails(err, "encode")
			_, err = tx.Exec(ctx, insertRun, f.key)
			return err
		})
	}))
	f.equal(f.rows(), 1)
}

func TestCheckedPostgresEntersAgainIfAStatementWasNotSent(t *testing.T) {
	f := setUp(t, "3")
	f.is(f.staleHold(func(ctx context.Context) error {
		return f.db.transaction(ctx, func(tx database) error {
			f.ok(exec(ctx, tx, "savepoint early"))
			// The server parses the whole text before it runs the check.
			f.fails(exec(ctx, tx, "insert into into"), "syntax error")
			f.ok(exec(ctx, tx, "rollback to early"))
			return exec(ctx, tx, f.insert())
		})
	}), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 0)
}

func TestCheckedPostgresProcedureWithArgumentsCannotCommit(t *testing.T) {
	f := setUp(t, "3")
	f.ok(exec(f.ctx, f.db, "create procedure p"+f.key+"(n int) language plpgsql as $$ begin commit; "+f.insert()+"; end $$"))
	f.fails(f.hold(func(ctx context.Context) error {
		_, err := f.db.do(ctx, []string{"bind", "call p" + f.key + "($1)", "1"})
		return err
	}), "invalid transaction termination")
	f.equal(f.rows(), 0)
}

func (f fixture) sqlWrites() []func(context.Context) error {
	db := f.sqlDB()
	return []func(context.Context) error{
		f.write,
		func(ctx context.Context) error {
			result, err := db.ExecContext(ctx, insertRun, f.key)
			if err == nil {
				count, _ := result.RowsAffected()
				f.equal(count, int64(1))
			}
			return err
		},
		func(ctx context.Context) error { return db.QueryRowContext(ctx, insertRun, f.key).Scan(new(string)) },
		func(ctx context.Context) error {
			rows, err := db.QueryContext(ctx, f.insert())
			if err != nil {
				return err
			}
			f.equal(rows.Next(), false)
			return rows.Err()
		},
	}
}

func TestStdlibChecksStatementsWithAndWithoutArguments(t *testing.T) {
	f := setUp(t, "1")
	f.onlyOwnerWrites(f.sqlWrites()...)
}

func TestPqChecksStatementsWithAndWithoutArguments(t *testing.T) {
	f := setUp(t, "1")
	f.onlyOwnerWrites(f.sqlWrites()...)
}

// hidingConnector stands for a tracing library, whose connections have only the methods of database/sql/driver.
type hidingConnector struct{ driver.Connector }

type standardConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

func (c hidingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return struct{ standardConn }{conn.(standardConn)}, nil
}

func TestStdlibWorksBehindAnotherWrapper(t *testing.T) {
	f := setUp(t, "1")
	config, err := pgx.ParseConfig(url())
	f.ok(err)
	db, fences := fencedsql.OpenDB(hidingConnector{stdlib.GetConnector(*config)})
	defer db.Close()

	f.db, f.fences = sqlDatabase{db}, fences
	f.ok(fences.Install(f.ctx, report, ""))
	f.onlyOwnerWrites(f.sqlWrites()...)
}

func TestStdlibCancelledQueryLeavesNoTransaction(t *testing.T) { leavesNoTransaction(setUp(t, "1")) }

func TestPqCancelledQueryLeavesNoTransaction(t *testing.T) { leavesNoTransaction(setUp(t, "1")) }

func leavesNoTransaction(f fixture) {
	f.is(f.hold(func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		_, err := f.sqlDB().QueryContext(ctx, "select $1::text", f.key)
		cancel()
		return errors.Join(err, ctx.Err())
	}), context.Canceled)

	f.ok(f.write(f.ctx))
	f.equal(f.rows(), 1)
}

func TestCheckedPostgresRejectsAKeyThatIsNoText(t *testing.T) {
	f := setUp(t, "3")
	f.fails(f.fences.Hold(f.ctx, report, f.key+"\xff", expired{}, f.write), "invalid byte sequence")
	f.ok(f.fences.Hold(f.ctx, report, f.key+"\uFFFD$1", expired{}, f.write))
}

func TestCheckedPostgresMigrationInstallsTheGuardWithItsCommit(t *testing.T) {
	f := setUp(t, "3")
	name := "test/m" + f.key
	admin, err := sql.Open("pgx", strings.Replace(url(), "shop:shop@", "postgres:postgres@", 1))
	f.ok(err)
	defer admin.Close()

	tx, err := admin.Begin()
	f.ok(err)
	defer tx.Rollback()
	f.ok(runOn(tx)(fencedlock.GuardSQL(name, "shop")))
	f.fails(f.fences.Hold(f.ctx, name, f.key, expired{}, f.write), "Fences.Install")

	f.ok(tx.Commit())
	f.ok(f.fences.WithRequireCheck().Hold(f.ctx, name, f.key, expired{}, f.write))
}
