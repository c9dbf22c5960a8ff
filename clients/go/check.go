package fencedlock

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/loss"
)

// ErrNothingChecked means that a hold of WithRequireCheck has ended, and none of its statements carried the claim. Its writes were not fenced.
// If the guard was removed, such a hold fails with it before the work begins.
var ErrNothingChecked = errors.New("fencedlock: no statement was checked")

// Check fences an open transaction of any driver with the claims of ctx. run sends one statement to that transaction, and work does its reads
// and writes. Commit after Check has returned nil, and otherwise roll back. A refusal matches ErrLostOwnership.
//
//	err := fences.Check(ctx, func(sql string) error { return tx.Exec(sql).Error }, func() error { return rebuild(tx, id) })
func (f *Fences) Check(ctx context.Context, run func(sql string) error, work func() error) error {
	holds := hold.All(ctx)
	if len(holds) == 0 {
		return errors.New("fencedlock: Check got a context without a hold: pass the context that Hold or Acquire provides")
	}
	if err := loss.Refuse(holds); err != nil {
		return err
	}
	if holds.Claims() == "" {
		return work()
	}

	holds.MarkUsed()
	holds.NoteWorker()
	return f.database.Check(ctx, holds, run, work)
}

// WithRequireCheck returns the same fences, whose holds fail with ErrNothingChecked if no statement carried their claim. Other holds only log that.
func (f *Fences) WithRequireCheck() *Fences {
	changed := *f
	changed.requiresCheck = true
	return &changed
}

// warnings has those that were logged, so that frequent jobs do not flood the log.
var warnings sync.Map

func warnOnce(ctx context.Context, warning error) {
	if _, isRepeated := warnings.LoadOrStore(warning.Error(), nil); !isRepeated {
		slog.WarnContext(ctx, warning.Error())
	}
}

// reportUnfenced logs err even if it returns it, because a deferred release cannot change an unnamed result.
func (f *Fences) reportUnfenced(ctx context.Context, err error) error {
	warnOnce(ctx, err)
	if f.requiresCheck {
		return err
	}
	return nil
}

// reportRemoved reports a hold that can fence nothing.
func (f *Fences) reportRemoved(ctx context.Context, name string) error {
	err := fmt.Errorf("%w: the guard of %s was removed, so its holds are not fenced: install it again, or use the plain lock", ErrNothingChecked, name)
	return f.reportUnfenced(ctx, err)
}

// reportUnused reports a hold that has fenced nothing.
func (f *Fences) reportUnused(ctx context.Context, held *hold.Hold) error {
	if held.Claim == "" || held.IsUsed.Load() {
		return nil
	}
	err := fmt.Errorf("%w in the hold of %s. Its writes are not fenced if they use another pool or driver, "+
		"run in another thread or without the hold's context, or are committed after the hold.", ErrNothingChecked, held.Name)
	return f.reportUnfenced(ctx, err)
}
