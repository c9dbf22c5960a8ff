package fencedlock

import (
	"context"
	"errors"
	"slices"
	"sync"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

// Using acquires a lock, calls body, and releases the lock.
type Using func(ctx context.Context, body func(context.Context) error) error

// HoldUsing is like Hold, for a lock that takes a callback.
//
// If another worker's take comes first, body fails and using is called again. work runs at most once, and its error is returned even if using
// hides it. So is each error of using. If using returns nil without calling body, the result is ErrNotAcquired.
func (f *Fences) HoldUsing(ctx context.Context, name, key string, using Using, work func(context.Context) error) error {
	return f.HoldKeysUsing(ctx, name, []string{key}, using, work)
}

// HoldKeysUsing is like HoldUsing, for a lock that locks several keys at once.
func (f *Fences) HoldKeysUsing(ctx context.Context, name string, keys []string, using Using, work func(context.Context) error) error {
	missing, err := keysToTake(ctx, name, keys)
	if err != nil {
		return err
	}
	if len(missing) == 0 {
		return postgres.Classify(work(ctx))
	}
	skips, err := f.skipsFence(ctx, name)
	if err != nil {
		return err
	}
	for {
		var ticket string
		if !skips {
			if ticket, err = f.query(ctx, postgres.Ticket, name); err != nil {
				return err
			}
		}
		// using may call body on another goroutine, twice, or too late.
		var once sync.Once
		var bodyErr error
		var taken hold.Set
		isCalled, isOvertaken := false, false
		err := using(ctx, func(inner context.Context) error {
			once.Do(func() {
				isCalled = true
				claims := make([]string, len(missing))
				if !skips {
					claims, bodyErr = f.takeAll(inner, name, missing, ticket)
					isOvertaken = postgres.State(bodyErr) == postgres.FenceMoved
				}
				if bodyErr == nil {
					// The lock's context need not derive from ctx.
					inner, end := f.begin(hold.With(inner, hold.Of(ctx)...), name, missing, claims, func(context.Context) error { return nil })
					taken = hold.All(inner).Filter(func(h *hold.Hold) bool { return h.Name == name && slices.Contains(missing, h.Key) })
					bodyErr = runUntil(inner, work, end)
				}
			})
			return bodyErr
		})
		once.Do(func() { bodyErr = ErrNotAcquired })
		if err != nil && bodyErr == nil {
			// The lock may have expired, so the hold's leftover work stays checked.
			setCleanEnd(taken, false)
		}
		switch {
		case isOvertaken:
			continue
		case err == nil:
			return bodyErr
		case !isCalled || bodyErr == nil || errors.Is(err, bodyErr):
			return err
		}
		return errors.Join(bodyErr, err)
	}
}
