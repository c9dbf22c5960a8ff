// Package fencedmysql sends the claims of a context with each statement of database/sql to MySQL or MariaDB.
//
// Use the methods that take a context. The others carry a claim only in a transaction that began with one, or has run a statement with one.
package fencedmysql

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"

	"github.com/go-sql-driver/mysql"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

// Open is like sql.Open, and also returns the fences of the database. The driver is "mysql", or in tests with fencing off one for SQLite.
func Open(driverName, dataSourceName string) (*sql.DB, *fencedlock.Fences, error) {
	connector, err := sqldriver.Connector(driverName, dataSourceName)
	if err != nil {
		return nil, nil, err
	}
	db, fences := OpenDB(connector)
	return db, fences, nil
}

// OpenDB is like sql.OpenDB, and also returns the fences of the database. The connector comes from mysql.NewConnector.
func OpenDB(inner driver.Connector) (*sql.DB, *fencedlock.Fences) {
	if db, fences := sqldriver.OpenUnfenced(inner); db != nil {
		return db, fences
	}
	calls := new(calls)
	calls.db = sqldriver.OpenDB(inner, func(conn sqldriver.Conn) sqldriver.Session {
		return &session{conn: conn, calls: calls, isKnown: true}
	})
	return calls.db.Pool, fencedlock.New(guard.Database{Call: calls.call, Check: calls.check, IsInUse: calls.db.IsInUse, Locks: &calls.locks})
}

// refusalIn returns err as ErrLostOwnership if it is a guard's refusal, and otherwise nil.
func refusalIn(err error) error {
	if refusal := postgres.Classify(withState(err)); errors.Is(refusal, fencedlock.ErrLostOwnership) {
		return refusal
	}
	return nil
}

// lacksRoutine reports whether the server has no such procedure, or hides it from this user.
func lacksRoutine(err error) bool {
	return postgres.State(withState(err)) == postgres.NoFunction || hasNumber(err, errSchemaDenied)
}

// The server's error numbers.
const (
	errRecordChanged = 1020
	errSchemaDenied  = 1044
	errWrongValue    = 1231
	errTooManyRows   = 1242
	errNoSavepoint   = 1305
	errInTransaction = 1766
)

func hasNumber(err error, numbers ...uint16) bool {
	server, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && slices.Contains(numbers, server.Number)
}

// withState gives an error the SQLSTATE that PostgreSQL has for it.
func withState(err error) error {
	server, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok {
		return err
	}
	switch {
	case isFenceConflict(server):
		return stateError{err, postgres.NotOwner}
	// A user without privileges on a missing procedure gets 1370.
	case server.Number == 1049 || server.Number == 1305 || server.Number == 1370:
		return stateError{err, postgres.NoFunction}
	}
	return stateError{err, string(server.SQLState[:])}
}

type stateError struct {
	error
	state string
}

func (e stateError) SQLState() string { return e.state }

func (e stateError) Unwrap() error { return e.error }
