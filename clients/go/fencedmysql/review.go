package fencedmysql

import (
	"context"
	"slices"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/mustchange"
)

// reviewUnfenced reports a statement of holds with fencing off that a guard would reject.
func (s *session) reviewUnfenced(ctx context.Context, holds hold.Set, query string) error {
	if len(holds) == 0 {
		return nil
	}
	effects, err := effectsOf(query)
	if err != nil {
		return mustchange.Report(ctx, err, false)
	}
	if effects.callsProcedure && !hold.AllowsProcedures(ctx) {
		return mustchange.Report(ctx, errProcedure, false)
	}

	isLater := func(h *hold.Hold) bool { return s.open.snapshot != 0 && h.Began > s.open.snapshot }
	if !effects.usesTables || !slices.ContainsFunc(holds, isLater) || s.IsRead(query) {
		return nil
	}
	if keeps, err := s.keepsSnapshot(ctx); !keeps {
		return err
	}
	return mustchange.Report(ctx, errOlderSnapshot, false)
}
