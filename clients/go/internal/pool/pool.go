// Package pool finds a connection for a take without waiting for the application's pool, whose connections may all be in transactions that
// wait for a take themselves.
package pool

import (
	"context"
	"log/slog"
	"time"
)

const (
	// SpareConnections limits the connections outside one pool.
	SpareConnections = 4
	// SpareIdleTime is how long those stay open while unused.
	SpareIdleTime = time.Second
	// Neither pool can be asked for a connection without waiting, and another goroutine may get the last one first.
	borrowTimeout = 100 * time.Millisecond
)

// Borrow returns a connection of the application's pool if that has one to give, and otherwise a spare one.
func Borrow[Conn any](ctx context.Context, isExhausted bool, pooled, spare func(context.Context) (Conn, error)) (Conn, error) {
	if !isExhausted {
		brief, cancel := context.WithTimeout(ctx, borrowTimeout)
		defer cancel()
		// A driver's own deadline can pass just before the context's.
		deadline, _ := brief.Deadline()
		if conn, err := pooled(brief); err == nil || time.Now().Before(deadline) {
			return conn, err
		}
	}
	conn, err := spare(ctx)
	if err == nil || ctx.Err() != nil {
		return conn, err
	}
	slog.WarnContext(ctx, "fencedlock: a take waits for the exhausted pool, because it got no other connection. "+
		"If holds begin inside transactions, raise the server's connection limit", "error", err)
	return pooled(ctx)
}
