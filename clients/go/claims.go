package fencedlock

import (
	"context"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/loss"
)

// WithClaim adds claims that were obtained elsewhere, one per line, to the statements that run with the returned context.
func WithClaim(ctx context.Context, claims string) context.Context {
	return hold.With(ctx, hold.Parse(claims)...)
}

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
