package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

func (c *conn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	if c.open != nil && postgres.IsCopyIn(query) {
		return c.prepareCopy(ctx, query)
	}
	inner, err := c.inner.PrepareContext(ctx, query)
	if err != nil {
		c.session.PrepareFailed()
		return nil, err
	}
	wrapped := stmt{inner, c, query}
	// Even a default converter would change which arguments are accepted.
	if converter, ok := inner.(driver.ColumnConverter); ok {
		return convertingStmt{wrapped, converter}, nil
	}
	return wrapped, nil
}

// stmt carries the claims of each execution, not those of the context in which it was prepared.
type stmt struct {
	driver.Stmt
	conn *conn
	text string
}

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.exec(ctx, Statement{Query: s.text, Args: args, IsPrepared: true}, func() (driver.Result, error) { return s.exec(ctx, args) })
}

func (s stmt) exec(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	if modern, ok := s.Stmt.(driver.StmtExecContext); ok {
		return modern.ExecContext(ctx, args)
	}
	return withoutContext(ctx, args, s.Stmt.Exec)
}

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.query(ctx, Statement{Query: s.text, Args: args, IsPrepared: true}, func() (driver.Rows, error) {
		if modern, ok := s.Stmt.(driver.StmtQueryContext); ok {
			return modern.QueryContext(ctx, args)
		}
		return withoutContext(ctx, args, s.Stmt.Query)
	})
}

func (s stmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), named(args))
}

func (s stmt) Query(args []driver.Value) (driver.Rows, error) {
	return s.QueryContext(context.Background(), named(args))
}

func (s stmt) CheckNamedValue(value *driver.NamedValue) error {
	if checker, ok := s.Stmt.(driver.NamedValueChecker); ok {
		return checker.CheckNamedValue(value)
	}
	return s.conn.CheckNamedValue(value)
}

type convertingStmt struct {
	stmt
	converter driver.ColumnConverter
}

func (s convertingStmt) ColumnConverter(index int) driver.ValueConverter {
	return s.converter.ColumnConverter(index)
}

// copyStmt is COPY in lib/pq. Preparing it sends the statement, and each execution adds a row. No other statement fits in between.
type copyStmt struct {
	stmt
	holds  hold.Set
	finish Finish
}

func (c *conn) prepareCopy(ctx context.Context, query string) (driver.Stmt, error) {
	statement := Statement{Query: query}
	if err := c.use(ctx, &statement); err != nil {
		return nil, err
	}
	finish, err := c.session.Claim(ctx, statement)
	if err != nil {
		return nil, err
	}
	if finish == nil {
		finish = func(err error) error { return err }
	}
	inner, err := c.inner.PrepareContext(ctx, query)
	if err != nil {
		return nil, finish(err)
	}
	return copyStmt{stmt{inner, c, query}, statement.Holds, finish}, nil
}

func (s copyStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	if own := hold.Of(ctx); !s.holds.Includes(own) && s.holds.Union(own).Claims() != s.holds.Claims() {
		return nil, errors.New("fencedlock: this COPY began without the hold's claim: prepare it with PrepareContext and the hold's context")
	}
	result, err := s.exec(ctx, args)
	return result, s.finish(err)
}

func (s copyStmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), named(args))
}

func (s copyStmt) Close() error { return s.finish(s.Stmt.Close()) }

// withoutContext calls a method of an older driver as database/sql would.
func withoutContext[Result any](ctx context.Context, args []driver.NamedValue, run func([]driver.Value) (Result, error)) (none Result, _ error) {
	values := make([]driver.Value, len(args))
	for i, arg := range args {
		if arg.Name != "" {
			return none, errors.New("fencedlock: the driver does not support named parameters")
		}
		values[i] = arg.Value
	}
	if err := ctx.Err(); err != nil {
		return none, err
	}
	return run(values)
}

func named(values []driver.Value) []driver.NamedValue {
	args := make([]driver.NamedValue, len(values))
	for i, value := range values {
		args[i] = driver.NamedValue{Ordinal: i + 1, Value: value}
	}
	return args
}
