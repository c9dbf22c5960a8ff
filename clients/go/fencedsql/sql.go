// Package fencedsql sends the claims of a context with each statement of database/sql to PostgreSQL.
//
// Use the methods that take a context. The others carry a claim only in a transaction that began with one, or has run a statement with one.
package fencedsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/pgxconn"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

// Open is like sql.Open, and also returns the fences of the database. The driver is "pgx", lib/pq's "postgres", or in tests with
// fencing off one for SQLite.
func Open(driverName, dataSourceName string) (*sql.DB, *fencedlock.Fences, error) {
	connector, err := sqldriver.Connector(driverName, dataSourceName)
	if err != nil {
		return nil, nil, err
	}
	db, fences := OpenDB(connector)
	return db, fences, nil
}

// OpenDB is like sql.OpenDB, and also returns the fences of the database. The connector can be pgx's stdlib.GetConnector, or pq.NewConnector.
func OpenDB(inner driver.Connector) (*sql.DB, *fencedlock.Fences) {
	if db, fences := sqldriver.OpenUnfenced(inner); db != nil {
		return db, fences
	}

	locks, address := new(guard.Locks), new(postgres.Address)
	db := sqldriver.OpenDB(inner, func(conn sqldriver.Conn) sqldriver.Session {
		return &session{conn: conn, open: postgres.Transaction{Locks: locks}}
	})
	borrowAndCall := func(ctx context.Context, request guard.Request) (answer string, err error) {
		err = db.Borrow(ctx, func(conn *sql.Conn) error {
			answer, err = call(ctx, conn, address, request)
			return err
		})
		return answer, err
	}
	return db.Pool, fencedlock.New(guard.Database{Call: borrowAndCall, Check: postgres.Check, IsInUse: db.IsInUse, Locks: locks})
}

// Unwrap returns the driver's own connection, such as pgx's *stdlib.Conn, for the argument of a function that sql.Conn.Raw calls. Its statements
// carry no claim: in a hold, fence their transaction with Fences.Check.
func Unwrap(driverConn any) any { return sqldriver.Unwrap(driverConn) }

// call takes one round trip with the two drivers that are known to allow that.
func call(ctx context.Context, conn *sql.Conn, address *postgres.Address, request guard.Request) (answer string, err error) {
	var isAnswered, isLibPq bool
	var processID uint32
	err = conn.Raw(func(driverConn any) error {
		if isLibPq = isPq(Unwrap(driverConn)); isLibPq {
			processID = pqProcessID(Unwrap(driverConn))
		}
		if inner, ok := Unwrap(driverConn).(pgxConn); ok {
			isAnswered = true
			answer, err = pgxconn.Call(ctx, inner.Conn(), address, request)
		}
		return retryable(err)
	})
	if isAnswered || err != nil {
		return answer, err
	}
	if isLibPq {
		return address.Call(request, processID, func(request guard.Request) (string, error) {
			return scan(conn.QueryRowContext(ctx, postgres.Message(request)))
		})
	}

	tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return "", err
	}
	// After a commit, this does nothing.
	defer tx.Rollback()

	statement, args := postgres.Statement(request)
	if answer, err = scan(tx.QueryRowContext(ctx, statement, args...)); err != nil {
		return "", err
	}
	return answer, tx.Commit()
}

func scan(row *sql.Row) (answer string, err error) {
	if err = row.Scan(&answer); errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return answer, err
}

// pgxConn is a connection of pgx's package stdlib. Importing that would register its driver.
type pgxConn interface{ Conn() *pgx.Conn }

// retryable lets database/sql try another connection if pgx has sent nothing, as package stdlib does.
func retryable(err error) error {
	if pgconn.SafeToRetry(err) {
		return driver.ErrBadConn
	}
	return err
}

// isPq reports whether the connection is lib/pq's, which accepts several statements in a query without arguments.
func isPq(conn any) bool {
	return reflect.Indirect(reflect.ValueOf(conn)).Type().PkgPath() == "github.com/lib/pq"
}

// pqProcessID returns the process ID that lib/pq got at login, or 0. The driver has no method for it, and its field's name depends on the version.
func pqProcessID(conn any) uint32 {
	for _, name := range []string{"pid", "processID"} {
		if field := reflect.Indirect(reflect.ValueOf(conn)).FieldByName(name); field.CanInt() {
			return uint32(field.Int())
		}
	}
	return 0
}
