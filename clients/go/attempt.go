package fencedlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
)

// errOvertaken means that the lock must be confirmed, or acquired again, before the next take.
var errOvertaken = errors.New("fencedlock: another worker's take came first")

// attempt is a hold that has not begun.
type attempt struct {
	fences *Fences
	name   string
	// keys are sorted, so that two workers meet at their first common key.
	keys            []string
	waits, reenters bool
	skipsFence      bool
	// ticket was issued before the lock was last acquired or confirmed. Otherwise a former owner could displace its successor. It may be nil.
	ticket any
}

func (f *Fences) newAttempt(ctx context.Context, name string, keys []string, traits []Trait) (*attempt, error) {
	if len(keys) == 0 {
		return nil, fmt.Errorf(`fencedlock: the slice of keys of %s is empty: pass at least one, or "" for a lock without keys`, name)
	}
	if slices.Contains(traits, shares) {
		return nil, fmt.Errorf("%w: put the hold of %s around the exclusive lock only", ErrSharedLock, name)
	}
	if err := reportLeftOpen(ctx, name, keys); err != nil {
		return nil, err
	}

	keys = slices.Clone(keys)
	slices.Sort(keys)
	skips, err := f.skipsFence(ctx, name)
	waits, reenters := slices.Contains(traits, Waits), slices.Contains(traits, Reenters)
	return &attempt{fences: f, name: name, keys: slices.Compact(keys), waits: waits, reenters: reenters, skipsFence: skips}, err
}

// acquire returns with the lock acquired, unless it fails.
func (a *attempt) acquire(ctx context.Context, lock Lock) (*runningHold, error) {
	for {
		if err := a.readTicket(ctx); err != nil {
			return nil, err
		}
		if err := lock.Acquire(ctx); err != nil {
			return nil, err
		}

		running, err := a.takeWhileOwned(ctx, lock)
		if err == nil {
			return running, nil
		}
		_ = releaseLock(ctx, lock.Release)
		if err != errOvertaken {
			return nil, err
		}
	}
}

// readTicket precedes the lock.
func (a *attempt) readTicket(ctx context.Context) error {
	isMissing := func(key string) bool { return a.outer(ctx, key) == nil }
	if !a.lacksTicket() || !slices.ContainsFunc(a.keys, isMissing) {
		return nil
	}
	ticket, err := a.fences.askBriefly(ctx, guard.Ticket, a.name)
	a.ticket = ticket
	return err
}

func (a *attempt) lacksTicket() bool { return a.ticket == nil && !a.waits && !a.skipsFence }

// outer returns the running hold of the key that this one re-enters, or nil.
func (a *attempt) outer(ctx context.Context, key string) *hold.Hold {
	for _, h := range hold.All(ctx) {
		if a.reenters && h.IsFor(a.name, key) && !h.IsEnded.Load() {
			return h
		}
	}
	return nil
}

func (a *attempt) takeWhileOwned(ctx context.Context, lock Lock) (*runningHold, error) {
	checker, canCheck := lock.(interface {
		Owned(context.Context) (bool, error)
	})
	for {
		running, err := a.take(ctx)
		if err != errOvertaken || !canCheck || a.lacksTicket() {
			return running, err
		}
		isOwned, err := checker.Owned(ctx)
		if err != nil {
			return nil, err
		}
		if !isOwned {
			return nil, errOvertaken
		}
	}
}

// take follows the lock. One ticket serves all keys. Each take commits before the next begins, so takes cannot deadlock.
func (a *attempt) take(ctx context.Context) (*runningHold, error) {
	running := &runningHold{fences: a.fences, name: a.name}
	for _, key := range a.keys {
		if outer := a.outer(ctx, key); outer != nil {
			outer.Reentries.Add(1)
			running.reentered = append(running.reentered, outer)
			continue
		}

		held, err := a.takeKey(ctx, key)
		if err != nil {
			running.giveUp(ctx)
			return nil, err
		}
		running.taken = append(running.taken, held)
	}
	return running, nil
}

func (a *attempt) takeKey(ctx context.Context, key string) (*hold.Hold, error) {
	if a.skipsFence {
		// With fencing off, a read must not count as a write either.
		return &hold.Hold{Name: a.name, Key: key, Began: hold.Now(), DefersReads: true}, nil
	}
	// The outer hold has ended while this one waited for the lock.
	if a.lacksTicket() {
		return nil, errOvertaken
	}

	answer, err := a.beginHold(ctx, key)
	if err != nil {
		return nil, err
	}
	switch words := strings.SplitN(answer, " ", 4); {
	case words[0] == guard.Taken && len(words) == 4:
		return a.newHold(ctx, key, words[1], words[2], words[3])
	case words[0] == guard.Refused && len(words) == 2:
		a.ticket = words[1]
		return nil, errOvertaken
	case words[0] == guard.Busy:
		return nil, fmt.Errorf("%w: a transaction of the previous hold of %s is still open, so the key is busy", ErrNotAcquired, a.name)
	}
	return nil, fmt.Errorf("fencedlock: the guard of %s answered a take with %q: upgrade this library", a.name, answer)
}

// beginHold waits without a limit only on a direct connection, or once the server has answered that the take must wait.
func (a *attempt) beginHold(ctx context.Context, key string) (string, error) {
	if a.fences.database.IsInUse() {
		answer, err := a.fences.askWithLimit(ctx, guard.BeginHold, a.name, key, a.ticket, a.waits, false)
		if answer != guard.Blocked {
			return answer, err
		}
	}
	return a.fences.ask(ctx, guard.BeginHold, a.name, key, a.ticket, a.waits, true)
}

func (a *attempt) newHold(ctx context.Context, key, mode, need, claim string) (*hold.Hold, error) {
	fences, name := a.fences, a.name
	if mode == guard.Removed {
		if err := fences.reportRemoved(ctx, name); err != nil {
			return nil, err
		}
	}

	held := hold.New(claim)
	held.Name, held.Key = name, key
	// Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold.
	held.DefersReads = held.IsChecked && need == guard.Optional
	if held.IsChecked {
		fences.database.Locks.Add(name)
	}

	if isLenient(mode) {
		held.IsLenient = func(ctx context.Context) bool {
			current, _ := fences.askBriefly(ctx, guard.ClaimState, name, guard.Mode(name))
			return isLenient(current)
		}
	}
	// The fence of a lock without keys never expires.
	if key != "" {
		held.Extend = func(ctx context.Context) error {
			_, err := fences.askBriefly(ctx, guard.ExtendKey, name, claim)
			return err
		}
	}
	return held, nil
}

func isLenient(mode string) bool { return mode == guard.Observed || mode == guard.Testing }
