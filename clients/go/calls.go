package fencedlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

// callTimeout limits a call whose caller may have an open transaction. Behind a pooler, that may hold the last connection to the server.
const callTimeout = 2 * time.Second

// WithTakesOn returns the same fences, whose own calls use the pool of direct. That pool must lead to the same database.
//
// Behind a pooler such as PgBouncer, a hold that begins inside a transaction needs a second connection to the server, and fails if it gets none
// within 2 s. So give direct the server's own address, or a separate pool of the pooler.
func (f *Fences) WithTakesOn(direct *Fences) *Fences {
	changed := *f
	changed.database.Call = direct.database.Call
	return &changed
}

// ask has no time limit.
func (f *Fences) ask(ctx context.Context, call guard.Call, name string, args ...any) (string, error) {
	return f.send(ctx, guard.Request{Call: call, Lock: name, Arguments: args})
}

// askBriefly has a time limit while any transaction may be open, because Go does not tell whether that is the caller's.
func (f *Fences) askBriefly(ctx context.Context, call guard.Call, name string, args ...any) (string, error) {
	if !f.database.IsInUse() {
		return f.ask(ctx, call, name, args...)
	}
	return f.askWithLimit(ctx, call, name, args...)
}

// askWithLimit limits the wait for a connection, and the wait for the answer unless that connection is known to be direct.
func (f *Fences) askWithLimit(ctx context.Context, call guard.Call, name string, args ...any) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limit := time.NewTimer(callTimeout)
	defer limit.Stop()

	// After a cancellation, lib/pq still waits for the server's answer.
	var answer string
	result := make(chan error, 1)
	go func() {
		var err error
		answer, err = f.send(ctx, guard.Request{Call: call, Lock: name, Arguments: args, LiftLimit: func() { limit.Stop() }})
		result <- err
	}()

	select {
	case err := <-result:
		return answer, err
	case <-limit.C:
		return "", fmt.Errorf("fencedlock: the hold of %s got no database connection within 2 s. "+
			"Behind a pooler, give its calls a separate address with Fences.WithTakesOn", name)
	}
}

func (f *Fences) send(ctx context.Context, request guard.Request) (string, error) {
	// A call is not a write of the enclosing holds.
	answer, err := f.database.Call(hold.Without(ctx), request)
	switch {
	case err == nil:
		return answer, nil
	case postgres.IsMissing(err) && request.Call != guard.Install:
		return "", fmt.Errorf("%s, or its guard is outdated: call Fences.Install, or apply its WriteBoundary, and wait for GuardInstalled. "+
			"On MySQL, the database user needs EXECUTE on fencedlock.*. %s: %w", guard.Missing(request.Lock), guard.OffHint, err)
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		// lib/pq reports a cancellation as an error of the server.
		return "", fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	// A claim whose take did not commit must not be used.
	return "", postgres.Classify(err)
}
