package fencedlock

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
)

// releaseTimeout limits the end call and the lock's release, which a cancelled context must not prevent.
const releaseTimeout = 10 * time.Second

var errAborted = errors.New("fencedlock: the work did not return")

// runningHold is a hold from its take to the lock's release.
type runningHold struct {
	fences *Fences
	name   string
	// taken has the keys that this hold has taken, and reentered those of outer holds.
	taken, reentered hold.Set
	// isOrdered is true for an ordered token, whose guard does not tell how a hold has ended.
	isOrdered bool

	// end sets these.
	mayEndCleanly bool
	loss          error
}

func (r *runningHold) context(ctx context.Context) context.Context { return hold.With(ctx, r.taken...) }

// releaser returns the function that ends the hold and releases its lock.
func (r *runningHold) releaser(ctx context.Context, unlock func(context.Context) error) func(*error) {
	var isReleased atomic.Bool
	return func(err *error) {
		if isReleased.Swap(true) {
			return
		}
		if err == nil {
			err = new(error)
			markMayHaveFailed(r.taken.Union(r.reentered))
		}
		classify(err)

		r.end(ctx, *err == nil && !isUnwinding())
		releaseErr := releaseLock(ctx, unlock)
		if *err == nil {
			*err = r.conclude(ctx, releaseErr)
		}
	}
}

// end must precede the release of the lock, because a healthy successor makes the claims stale too.
func (r *runningHold) end(ctx context.Context, hasReturnedNil bool) {
	hasSucceeded := hasReturnedNil && ctx.Err() == nil
	if !hasSucceeded {
		markMayHaveFailed(r.reentered)
	}
	noteEnded(r.taken)

	mode, state := r.tellGuard(ctx, hasSucceeded)
	r.mayEndCleanly = hasSucceeded && state == guard.Optional
	if state != guard.Lost {
		return
	}
	loss := fmt.Errorf("%w: the hold of %s was lost before it ended. What it has committed stands, "+
		"and a write that bypassed the library was not fenced", ErrLostOwnership, r.name)
	slog.WarnContext(ctx, loss.Error())
	if mode == guard.Enforced || mode == guard.Testing {
		r.loss = loss
	}
}

// giveUp frees the keys of an attempt that did not get all of them.
func (r *runningHold) giveUp(ctx context.Context) { r.tellGuard(ctx, false) }

// tellGuard leaves the outer holds, and frees the keys that were taken. It returns no error, because the work may be committed.
func (r *runningHold) tellGuard(ctx context.Context, hasSucceeded bool) (mode, state string) {
	for _, outer := range r.reentered {
		outer.Reentries.Add(-1)
	}

	state = guard.Optional
	if claims := r.taken.Claims(); r.isOrdered {
		state = ""
	} else if claims != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		answer, err := r.fences.askBriefly(ctx, guard.EndHold, r.name, claims, hasSucceeded)
		if err != nil {
			slog.WarnContext(ctx, "fencedlock: the guard was not told that a hold of "+r.name+" has ended", "error", err)
		}
		mode, state, _ = strings.Cut(answer, " ")
	}

	if slices.ContainsFunc(r.taken, func(h *hold.Hold) bool { return h.IsLost.Load() }) {
		return guard.Testing, guard.Lost
	}
	return mode, state
}

// conclude follows the release of the lock if the work has returned no error, and returns the hold's.
func (r *runningHold) conclude(ctx context.Context, releaseErr error) error {
	if releaseErr != nil {
		markMayHaveFailed(r.reentered)
	}
	switch {
	case r.loss != nil && releaseErr != nil:
		return fmt.Errorf("%w: %w", r.loss, releaseErr)
	case r.loss != nil:
		return r.loss
	case releaseErr != nil || len(r.taken) == 0:
		return releaseErr
	}

	for _, held := range r.taken {
		if r.mayEndCleanly {
			held.EndCleanly()
		}
	}
	// Each statement carries the claims of all keys.
	return r.fences.reportUnused(ctx, r.taken[0])
}

func markMayHaveFailed(holds hold.Set) {
	for _, h := range holds {
		h.MayHaveFailed.Store(true)
	}
}

// isUnwinding reports whether a panic or runtime.Goexit runs the deferred call that has led here. Unlike recover, it leaves the panic alone.
func isUnwinding() bool {
	var counters [16]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(2, counters[:])])
	for {
		frame, hasMore := frames.Next()
		if frame.Function == "runtime.gopanic" || frame.Function == "runtime.Goexit" {
			return true
		}
		if !hasMore {
			return false
		}
	}
}

// releaseLock logs a failure, and returns it.
func releaseLock(ctx context.Context, unlock func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	err := unlock(ctx)
	if err != nil {
		slog.WarnContext(ctx, "fencedlock: the lock was not released", "error", err)
	}
	return err
}
