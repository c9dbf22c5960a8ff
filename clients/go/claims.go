package fencedlock

import (
	"context"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/loss"
)

// WithClaim adds claims that were obtained elsewhere, one per line, to the statements that run with the returned context. For text that a
// request has brought, use Forwarded, which also rejects an empty one.
//
// If a line is no claim, the context is cancelled with the cause ErrInvalidClaim, and no statement runs with it.
func WithClaim(ctx context.Context, claims string) context.Context {
	return withOutside(ctx, hold.Parse(claims))
}

func withOutside(ctx context.Context, holds hold.Set) context.Context {
	ctx = hold.With(ctx, holds...)
	if err := holds.Err(); err != nil {
		cancelled, cancel := context.WithCancelCause(ctx)
		cancel(err)
		return cancelled
	}
	return ctx
}

// AllowProcedures lets the statements that run with the returned context use CALL under a checked claim on MySQL. The procedure must not commit:
// nothing can prevent that, and what it writes afterwards is not fenced. To allow it for a whole hold, pass the result to Hold.
func AllowProcedures(ctx context.Context) context.Context { return hold.AllowProcedures(ctx) }

// Claims returns the claims of the process and of the contexts, one per line.
func Claims(contexts ...context.Context) string {
	holds := hold.Of(context.Background())
	for _, ctx := range contexts {
		holds = holds.Union(hold.All(ctx))
	}
	return holds.Claims()
}

// Extend restarts the keyRetention of each key that ctx holds, or returns ErrLostOwnership. It does not extend the application's lock.
func Extend(ctx context.Context) error {
	holds := hold.All(ctx)
	if err := loss.Refuse(holds); err != nil {
		return err
	}
	for _, h := range holds {
		if h.Extend != nil {
			if err := h.Extend(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}
