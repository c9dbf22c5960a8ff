// Package pgxconn has what saves round trips with pgx, both on its own and below database/sql.
package pgxconn

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/postgres"
)

// Call sends a request as one message, and prepares nothing.
func Call(ctx context.Context, conn *pgx.Conn, address *postgres.Address, request guard.Request) (string, error) {
	return address.Call(request, conn.PgConn().PID(), func(request guard.Request) (string, error) { return ask(ctx, conn, request) })
}

func ask(ctx context.Context, conn *pgx.Conn, request guard.Request) (string, error) {
	results, err := conn.PgConn().Exec(ctx, postgres.Message(request)).ReadAll()
	if err != nil {
		return "", err
	}
	for _, result := range results {
		if len(result.Rows) > 0 {
			return string(result.Rows[0][0]), nil
		}
	}
	return "", nil
}

// Sender is a pool, a connection or a transaction.
type Sender interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults
}

// FitsInBatch is false for the options that pgx accepts only outside a batch. In a transaction it is false for all arguments: if one cannot be
// encoded, a batch closes the connection, whereas a single statement leaves the transaction usable.
func FitsInBatch(args []any, inTransaction bool) bool {
	if inTransaction {
		return len(args) == 0
	}
	for _, arg := range args {
		switch arg.(type) {
		case pgx.QueryExecMode, pgx.QueryResultFormats, pgx.QueryResultFormatsByOID:
			return false
		}
	}
	return true
}

// Send sends the prelude and the queries as one pipeline, and returns the results of the queries. If the prelude fails, the server skips them.
func Send(ctx context.Context, sender Sender, prelude *postgres.Prelude, queries ...*pgx.QueuedQuery) (pgx.BatchResults, error) {
	var batch pgx.Batch
	statements := prelude.Statements()
	for _, statement := range statements {
		batch.Queue(statement)
	}
	batch.QueuedQueries[0].Arguments = []any{prelude.Claims}
	batch.QueuedQueries = append(batch.QueuedQueries, queries...)

	results := sender.SendBatch(ctx, &batch)
	for range statements {
		if _, err := results.Exec(); err != nil {
			return nil, Close(results, err)
		}
	}
	return results, nil
}

// Exec sends the prelude and one statement in one round trip.
func Exec(ctx context.Context, sender Sender, prelude *postgres.Prelude, sql string, args []any) (pgconn.CommandTag, error) {
	// pgx does not prepare such a statement, but a batch would.
	if len(args) == 0 {
		return sender.Exec(ctx, prelude.Text()+"; "+sql)
	}

	results, err := Send(ctx, sender, prelude, &pgx.QueuedQuery{SQL: sql, Arguments: args})
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	tag, err := results.Exec()
	return tag, Close(results, err)
}

// Close ends a pipeline, whose commit can fail too. It returns the first error, as the statement would have had it outside a batch.
func Close(results pgx.BatchResults, err error) error {
	if closeErr := results.Close(); err == nil {
		err = closeErr
	}
	// Newer versions wrap the errors of a batch's preparation in pgx.ErrPreprocessingBatch.
	if _, isWrapped := err.(interface{ SQL() string }); isWrapped && errors.Unwrap(err) != nil {
		return errors.Unwrap(err)
	}
	return err
}
