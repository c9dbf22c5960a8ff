package fencedlock

import (
	"context"
	"errors"
	"log/slog"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

// What a guard says about a claim. The other answers are "required" and "unknown".
const (
	// stateOptional means that the claim is current, and the workers' writes pass without it.
	stateOptional = "optional"
	stateLost     = "lost"
	// These answer the question for the mode. The guard of a test database refuses former owners, but no code that must change.
	stateObserved = "observed"
	stateTesting  = "testing"
)

// defersReads is false where triggers demand the claim. A transaction that has read must then keep its key, because it may still write after the hold.
func (f *Fences) defersReads(ctx context.Context, held *hold.Hold) bool {
	if !held.IsChecked {
		// With fencing off, a read must not count as a write either.
		return held.Claim == ""
	}
	if isOptional, isKnown := f.isOptional.Load(held.Name); isKnown {
		return isOptional.(bool)
	}
	return f.askState(ctx, held) == stateOptional
}

// endsCleanly must precede the release of the lock, because a healthy successor makes the claims stale too. It logs a lost hold.
func (f *Fences) endsCleanly(ctx context.Context, holds hold.Set) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()

	isClean := true
	for _, held := range holds {
		state := stateOptional
		if held.Claim != "" {
			state = f.askState(ctx, held)
		}
		if state == stateLost {
			slog.WarnContext(ctx, "fencedlock: the hold of "+held.Name+" was lost before it ended. "+
				"If a write bypassed the library, as from a thread pool, it was not fenced")
			return false
		}
		isClean = isClean && state == stateOptional && !held.IsLost.Load()
	}
	return isClean
}

// askState returns no error, because the work may be committed.
func (f *Fences) askState(ctx context.Context, held *hold.Hold) string {
	state, err := f.query(ctx, postgres.ClaimState, held.Name, held.Claim)
	if state == stateLost || errors.Is(err, ErrLostOwnership) {
		return stateLost
	}
	f.isOptional.Store(held.Name, state == stateOptional)
	return state
}

// isLenient is false unless the guard says that it only observes, or serves tests.
func (f *Fences) isLenient(ctx context.Context, name string) bool {
	state, _ := f.query(ctx, postgres.ClaimState, name, name+"=mode")
	return state == stateObserved || state == stateTesting
}

func setCleanEnd(holds hold.Set, isClean bool) {
	for _, held := range holds {
		held.HasEndedCleanly.Store(isClean)
	}
}
