package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"strconv"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedmysql"
	"fencedlock.dev/clients/go/fencedpgx"
	"fencedlock.dev/clients/go/fencedsql"
)

// database is a pool or a transaction.
type database interface {
	do(ctx context.Context, words []string) (string, error)
	transaction(ctx context.Context, work func(database) error) error
	prepare(ctx context.Context, sql string) (func(context.Context) error, error)
}

type pgxDatabase struct {
	db interface {
		fencedpgx.Querier
		Begin(context.Context) (pgx.Tx, error)
	}
}

func openPgx(url, size string) (database, *fencedlock.Fences, func(), error) {
	pool, err := pgxpool.New(context.Background(), url+"&pool_max_conns="+size)
	if err != nil {
		return nil, nil, nil, err
	}
	db := fencedpgx.Wrap(pool)
	return pgxDatabase{db}, db.Fences(), pool.Close, nil
}

func (d pgxDatabase) do(ctx context.Context, words []string) (value string, err error) {
	switch words[0] {
	case "exec":
		_, err = d.db.Exec(ctx, words[1])
	case "bind":
		_, err = d.db.Exec(ctx, words[1], words[2])
	case "query":
		err = d.db.QueryRow(ctx, words[1]).Scan(&value)
	case "batch":
		var batch pgx.Batch
		batch.Queue(words[1])
		err = d.db.SendBatch(ctx, &batch).Close()
	case "copy":
		_, err = d.db.CopyFrom(ctx, pgx.Identifier{"items"}, []string{"run", "note"}, pgx.CopyFromRows([][]any{{words[1], words[2]}}))
	case "savepoint":
		err = pgx.BeginFunc(ctx, d.db, func(tx pgx.Tx) error {
			return pgx.BeginFunc(context.Background(), tx, func(nested pgx.Tx) error {
				rows, _ := nested.Query(context.Background(), words[1])
				notes, err := pgx.CollectRows(rows, pgx.RowTo[string])
				value = strconv.Itoa(len(notes))
				return err
			})
		})
	default:
		err = fmt.Errorf("unknown command %s", words[0])
	}
	return value, err
}

func (d pgxDatabase) transaction(ctx context.Context, work func(database) error) error {
	return pgx.BeginFunc(ctx, d.db, func(tx pgx.Tx) error { return work(pgxDatabase{tx}) })
}

// prepare relies on the statement cache of pgx.
func (d pgxDatabase) prepare(_ context.Context, sql string) (func(context.Context) error, error) {
	return func(ctx context.Context) error { return d.db.QueryRow(ctx, sql+" returning note").Scan(nil) }, nil
}

type sqlDatabase struct {
	db interface {
		ExecContext(context.Context, string, ...any) (sql.Result, error)
		QueryContext(context.Context, string, ...any) (*sql.Rows, error)
		QueryRowContext(context.Context, string, ...any) *sql.Row
		PrepareContext(context.Context, string) (*sql.Stmt, error)
	}
}

func openSQL(url, size string) (database, *fencedlock.Fences, func(), error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, nil, nil, err
	}
	connections, err := strconv.Atoi(size)
	db, fences := fencedsql.OpenDB(stdlib.GetConnector(*config))
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	return sqlDatabase{db}, fences, func() { db.Close() }, err
}

func openPq(url, size string) (database, *fencedlock.Fences, func(), error) {
	db, fences, err := fencedsql.Open("postgres", url)
	if err != nil {
		return nil, nil, nil, err
	}
	connections, err := strconv.Atoi(size)
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	return sqlDatabase{db}, fences, func() { db.Close() }, err
}

func init() { _ = mysql.SetLogger(log.New(io.Discard, "", 0)) }

func openMySQL(dsn, size string) (database, *fencedlock.Fences, func(), error) {
	config, err := mysql.ParseDSN(dsn)
	if err != nil {
		return nil, nil, nil, err
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, nil, nil, err
	}
	connections, err := strconv.Atoi(size)
	db, fences := fencedmysql.OpenDB(connector)
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	return sqlDatabase{db}, fences, func() { db.Close() }, err
}

func (d sqlDatabase) do(ctx context.Context, words []string) (value string, err error) {
	switch words[0] {
	case "exec":
		_, err = d.db.ExecContext(ctx, words[1])
	case "query":
		err = d.db.QueryRowContext(ctx, words[1]).Scan(&value)
	case "batch":
		_, err = d.db.ExecContext(ctx, "select 1; "+words[1])
	case "copy":
		// lib/pq can copy only in a transaction.
		if _, isPool := d.db.(*sql.DB); isPool {
			return "", d.transaction(ctx, func(tx database) error {
				_, err := tx.do(ctx, words)
				return err
			})
		}
		statement, err := d.db.PrepareContext(ctx, pq.CopyIn("items", "run", "note"))
		if err != nil {
			return "", err
		}
		defer statement.Close()
		if _, err = statement.ExecContext(ctx, words[1], words[2]); err == nil {
			_, err = statement.ExecContext(ctx)
		}
		return "", err
	case "bind":
		_, err = d.db.ExecContext(ctx, words[1], words[2])
	case "result-sets":
		rows, err := d.db.QueryContext(ctx, words[1])
		if err != nil {
			return "", err
		}
		defer rows.Close()
		count := 0
		for more := true; more; more = rows.NextResultSet() {
			for rows.Next() {
				count++
			}
		}
		return strconv.Itoa(count), rows.Err()
	default:
		err = fmt.Errorf("unknown command %s", words[0])
	}
	return value, err
}

func (d sqlDatabase) transaction(ctx context.Context, work func(database) error) error {
	tx, err := d.db.(*sql.DB).BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(sqlDatabase{tx}); err != nil {
		return err
	}
	return tx.Commit()
}

func (d sqlDatabase) prepare(ctx context.Context, sql string) (func(context.Context) error, error) {
	statement, err := d.db.PrepareContext(ctx, sql)
	return func(ctx context.Context) error {
		_, err := statement.ExecContext(ctx)
		return err
	}, err
}
