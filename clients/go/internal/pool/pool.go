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

// Borrow returns a connection of the application's pool if that has one to give, and otherwise a spare one. After borrowTimeout it waits for
// both, because the spare ones may all be in blocked takes. giveBack gets one that came too late.
func Borrow[Conn any](ctx context.Context, isExhausted bool, pooled, spare func(context.Context) (Conn, error), giveBack func(Conn)) (Conn, error) {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()

	var fromPool, fromSpare <-chan result[Conn]
	if isExhausted {
		fromSpare = request(ctx, spare, giveBack)
	} else {
		fromPool = request(ctx, pooled, giveBack)
	}

	for slow := time.After(borrowTimeout); ; {
		select {
		case got := <-fromPool:
			return got.conn, got.err
		case got := <-fromSpare:
			if got.err == nil {
				return got.conn, nil
			}
			slog.WarnContext(ctx, "fencedlock: a take waits for the exhausted pool, because it got no other connection. "+
				"If holds begin inside transactions, raise the server's connection limit", "error", got.err)
		case <-slow:
		case <-ctx.Done():
			var none Conn
			return none, ctx.Err()
		}

		if fromPool == nil {
			fromPool = request(ctx, pooled, giveBack)
		}
		if fromSpare == nil {
			fromSpare = request(ctx, spare, giveBack)
		}
	}
}

type result[Conn any] struct {
	conn Conn
	err  error
}

// request lets get finish after waiting has ended, because cancelling it would destroy a connection that is merely slow.
func request[Conn any](waiting context.Context, get func(context.Context) (Conn, error), giveBack func(Conn)) <-chan result[Conn] {
	results := make(chan result[Conn])
	go func() {
		ctx, cancel := context.WithCancel(context.WithoutCancel(waiting))
		defer cancel()
		stop := context.AfterFunc(waiting, func() { time.AfterFunc(slowTimeout, cancel) })
		conn, err := get(ctx)
		stop()

		select {
		case results <- result[Conn]{conn, err}:
		case <-waiting.Done():
			if err == nil {
				giveBack(conn)
			}
		}
	}()
	return results
}
