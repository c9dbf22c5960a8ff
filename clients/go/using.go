package fencedlock

import (
	"context"
	"errors"
	"sync"

	"fencedlock.dev/clients/go/internal/hold"
)

// Using acquires a lock, calls body, and releases the lock.
type Using func(ctx context.Context, body func(context.Context) error) error

// HoldUsing is like Hold, for a lock that takes a callback.
//
// If another worker's take comes first, body fails and using is called again. work runs at most once, and its error is returned even if using
// hides it. So is each error of using. If using returns nil without calling body, the result is ErrNotAcquired.
//
// The traits Waits and Reenters declare what Waiting and Reentrant do for a Lock.
func (f *Fences) HoldUsing(ctx context.Context, name, key string, using Using, work func(context.Context) error, traits ...Trait) error {
	return f.HoldKeysUsing(ctx, name, []string{key}, using, work, traits...)
}

// HoldKeysUsing is like HoldUsing, for a lock that locks several keys at once.
func (f *Fences) HoldKeysUsing(ctx context.Context, name string, keys []string, using Using, work func(context.Context) error, traits ...Trait) error {
	attempt, err := f.newAttempt(ctx, name, keys, traits)
	if err != nil {
		return err
	}
	for {
		if err := attempt.readTicket(ctx); err != nil {
			return err
		}
		if err := attempt.use(ctx, using, work); err != errOvertaken {
			return err
		}
	}
}

// use calls using once.
func (a *attempt) use(ctx context.Context, using Using, work func(context.Context) error) error {
	// using may call body on another goroutine, twice, or too late.
	var once sync.Once
	var running *runningHold
	var bodyErr error
	usingErr := using(ctx, func(inner context.Context) error {
		once.Do(func() {
			// The lock's context need not derive from ctx.
			inner = hold.Inherit(inner, ctx)
			if running, bodyErr = a.take(inner); bodyErr == nil {
				bodyErr = errAborted
				bodyErr = runUntil(running.context(inner), work, func(err *error) {
					classify(err)
					running.end(inner, *err == nil)
				})
			}
		})
		return bodyErr
	})
	once.Do(func() {
		if bodyErr = usingErr; bodyErr == nil {
			bodyErr = ErrNotAcquired
		}
	})

	switch {
	case bodyErr == nil:
		return running.conclude(ctx, usingErr)
	case usingErr == nil || bodyErr == errOvertaken:
		return bodyErr
	case errors.Is(usingErr, bodyErr):
		return usingErr
	}
	return errors.Join(bodyErr, usingErr)
}
