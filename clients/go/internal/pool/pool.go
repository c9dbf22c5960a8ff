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
	SpareIdleTime = 10 * time.Second
	// slowTimeout is how long a connection of the pool may take that nobody waits for any longer.
	slowTimeout = time.Minute
	// Neither pool can be asked for a connection without waiting, and another goroutine may get the last one first.
	borrowTimeout = 100 * time.Millisecond
)

// Borrow returns a connection of the application's pool if that has one to give, and otherwise a spare one. giveBack gets one that came too late.
func Borrow[Conn any](ctx context.Context, isExhausted bool, pooled, spare func(context.Context) (Conn, error), giveBack func(Conn)) (Conn, error) {
	if !isExhausted {
		if got := briefly(ctx, pooled, giveBack); got != nil {
			return got.conn, got.err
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

type result[Conn any] struct {
	conn Conn
	err  error
}

// briefly returns nil after borrowTimeout. It lets get finish, because cancelling it would destroy a connection that is merely slow.
func briefly[Conn any](ctx context.Context, get func(context.Context) (Conn, error), giveBack func(Conn)) *result[Conn] {
	results, abandoned := make(chan *result[Conn]), make(chan struct{})
	defer close(abandoned)
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), slowTimeout)
		defer cancel()
		conn, err := get(ctx)
		select {
		case results <- &result[Conn]{conn, err}:
		case <-abandoned:
			if err == nil {
				giveBack(conn)
			}
		}
	}()
	select {
	case got := <-results:
		return got
	case <-time.After(borrowTimeout):
		return nil
	}
}
