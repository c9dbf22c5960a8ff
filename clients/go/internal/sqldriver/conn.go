// Package sqldriver wraps a driver of database/sql, and passes each statement's claims to the Session of its connection. Start with OpenDB.
package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/loss"
	"fencedlock.dev/clients/go/internal/transaction"
)

// Conn is a driver's connection with the context methods.
type Conn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

// Finish takes the outcome of a statement, and returns its error. It is nil for a statement without claims, whose results stay the driver's.
type Finish func(error) error

// Statement is one execution of a query.
type Statement struct {
	Query string
	Args  []driver.NamedValue
	// IsPrepared is true if the driver already has the query, so that nothing can be added to it.
	IsPrepared bool
	// Holds has those whose claims the statement carries.
	Holds         hold.Set
	InTransaction bool
}

// Session sends claims on one connection.
type Session interface {
	// Claim prepares the connection for a statement, which may have no claims.
	Claim(ctx context.Context, statement Statement) (Finish, error)
	// IsRead reports whether the text shows that query only reads.
	IsRead(query string) bool
	// Begin follows the start of a transaction.
	Begin(driver.TxOptions)
	// Commit ends a transaction in which those holds took part.
	Commit(ctx context.Context, tx driver.Tx, holds hold.Set) error
	Rollback(tx driver.Tx) error
	// PrepareFailed follows an error that no Finish sees.
	PrepareFailed()
	// Reset precedes the connection's next use from the pool.
	Reset()
}

// Joiner is a Session that can send some statements in one message with their claims. For any other, its methods return nil and no error.
type Joiner interface {
	JoinExec(ctx context.Context, statement Statement) (driver.Result, error)
	JoinQuery(ctx context.Context, statement Statement) (driver.Rows, Finish, error)
}

func wrap(inner driver.Conn, newSession func(Conn) Session) (driver.Conn, error) {
	complete, ok := inner.(Conn)
	if !ok {
		err := fmt.Errorf("fencedlock: %T lacks the context methods of database/sql/driver: use a current pgx, lib/pq or go-sql-driver/mysql", inner)
		return nil, errors.Join(err, inner.Close())
	}
	wrapped := &conn{inner: complete, session: newSession(complete)}
	// database/sql keeps a connection after a cancelled transaction only if it has this method.
	if validator, ok := inner.(driver.Validator); ok {
		return validatingConn{wrapped, validator}, nil
	}
	return wrapped, nil
}

// Unwrap returns the driver's connection for one of this package, and anything else unchanged.
func Unwrap(driverConn any) any {
	if wrapped, ok := driverConn.(interface{ unwrap() Conn }); ok {
		return wrapped.unwrap()
	}
	return driverConn
}

type validatingConn struct {
	*conn
	driver.Validator
}

type conn struct {
	inner   Conn
	session Session
	// open is nil in autocommit mode.
	open *transaction.State
	// hasSkipped is true if the driver has asked for a statement to be prepared, as go-sql-driver/mysql does for any with arguments.
	hasSkipped bool
}

func (c *conn) unwrap() Conn { return c.inner }

// use adds the holds whose claims the statement carries.
func (c *conn) use(ctx context.Context, statement *Statement) error {
	statement.Holds = c.open.Use(ctx, func() bool { return c.session.IsRead(statement.Query) })
	statement.InTransaction = c.open != nil
	return loss.RefuseWrite(statement.Query, statement.Holds)
}

func (c *conn) exec(ctx context.Context, statement Statement, run func() (driver.Result, error)) (driver.Result, error) {
	if err := c.use(ctx, &statement); err != nil {
		return nil, err
	}
	if joiner, ok := c.session.(Joiner); ok {
		if result, err := joiner.JoinExec(ctx, statement); result != nil || err != nil {
			return result, err
		}
	}

	finish, err := c.session.Claim(ctx, statement)
	if err != nil {
		return nil, err
	}
	if finish == nil {
		return run()
	}
	result, err := run()
	c.hasSkipped = c.hasSkipped || err == driver.ErrSkip
	return result, finish(err)
}

func (c *conn) query(ctx context.Context, statement Statement, run func() (driver.Rows, error)) (driver.Rows, error) {
	if err := c.use(ctx, &statement); err != nil {
		return nil, err
	}
	if joiner, ok := c.session.(Joiner); ok {
		inner, finish, err := joiner.JoinQuery(ctx, statement)
		if err != nil {
			return nil, err
		}
		if inner != nil {
			return wrapRows(inner, finish), nil
		}
	}

	finish, err := c.session.Claim(ctx, statement)
	if err != nil {
		return nil, err
	}
	if finish == nil {
		return run()
	}
	inner, err := run()
	if err != nil {
		c.hasSkipped = c.hasSkipped || err == driver.ErrSkip
		return nil, finish(err)
	}
	return wrapRows(inner, finish), nil
}

// wouldSkip saves the transaction that a statement would get only to be skipped.
func (c *conn) wouldSkip(ctx context.Context, args []driver.NamedValue) bool {
	return c.hasSkipped && len(args) > 0 && c.open == nil && hold.Of(ctx).IsChecked()
}

func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if c.wouldSkip(ctx, args) {
		return nil, driver.ErrSkip
	}
	return c.exec(ctx, Statement{Query: query, Args: args}, func() (driver.Result, error) { return c.inner.ExecContext(ctx, query, args) })
}

func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if c.wouldSkip(ctx, args) {
		return nil, driver.ErrSkip
	}
	return c.query(ctx, Statement{Query: query, Args: args}, func() (driver.Rows, error) { return c.inner.QueryContext(ctx, query, args) })
}

func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	inner, err := c.inner.BeginTx(ctx, options)
	if err != nil {
		return nil, err
	}
	c.open = transaction.Begin(ctx)
	c.session.Begin(options)
	return tx{inner, c, ctx, c.open}, nil
}

func (c *conn) Close() error { return c.inner.Close() }

// The next three methods forward optional interfaces, with the defaults of database/sql.

func (c *conn) ResetSession(ctx context.Context) error {
	c.session.Reset()
	if resetter, ok := c.inner.(driver.SessionResetter); ok {
		return resetter.ResetSession(ctx)
	}
	return nil
}

func (c *conn) Ping(ctx context.Context) error {
	if pinger, ok := c.inner.(driver.Pinger); ok {
		return pinger.Ping(ctx)
	}
	return nil
}

func (c *conn) CheckNamedValue(value *driver.NamedValue) error {
	if checker, ok := c.inner.(driver.NamedValueChecker); ok {
		return checker.CheckNamedValue(value)
	}
	return driver.ErrSkip
}

// The methods without a context are for the callers of sql.Conn.Raw.

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) Prepare(query string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), query)
}

func (c *conn) Exec(query string, args []driver.Value) (driver.Result, error) {
	return c.ExecContext(context.Background(), query, named(args))
}

func (c *conn) Query(query string, args []driver.Value) (driver.Rows, error) {
	return c.QueryContext(context.Background(), query, named(args))
}

type tx struct {
	inner driver.Tx
	conn  *conn
	begun context.Context
	state *transaction.State
}

func (t tx) Commit() error {
	defer t.end()
	return t.conn.session.Commit(t.begun, t.inner, t.state.Holds())
}

func (t tx) Rollback() error {
	defer t.end()
	return t.conn.session.Rollback(t.inner)
}

func (t tx) end() {
	t.state.End()
	t.conn.open = nil
}
