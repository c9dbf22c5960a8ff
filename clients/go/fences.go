// Package fencedlock adds fencing tokens to the locks that an application already has.
//
// The claim travels in the context. Packages fencedpgx, fencedsql and fencedmysql send it with each statement:
//
//	db := fencedpgx.Wrap(pool)
//	err := db.Fences().Hold(ctx, "prod/report", id, fencedredsync.Lock(mutex), func(ctx context.Context) error {
//		return rebuild(ctx, db, id)
//	})
package fencedlock

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/transaction"
)

var (
	// ErrLostOwnership means that another worker owns the lock. Discard the work, including everything that was read for it.
	ErrLostOwnership = postgres.ErrLostOwnership
	// ErrStaleSnapshot means that a transaction on MySQL reads from a snapshot that is older than the hold, so it may have missed the previous
	// owner's writes. It also matches ErrLostOwnership. To avoid it, begin the transaction inside the hold, or use READ COMMITTED.
	ErrStaleSnapshot = postgres.ErrStaleSnapshot
	// ErrNotAcquired means that the application's lock is busy, so no work has begun.
	ErrNotAcquired = errors.New("fencedlock: the lock is held by another worker")

	errAborted = errors.New("fencedlock: the work did not return")
)

const releaseTimeout = 10 * time.Second

// Query runs a statement of PostgreSQL, or its equivalent, in a transaction of its own at READ COMMITTED, commits, and returns the statement's value.
type Query func(ctx context.Context, statement string, args ...any) (string, error)

// Fences takes the fences of one database. It is safe for concurrent use.
type Fences struct {
	run           Query
	check         transaction.Checker
	holder        string
	fencing       Fencing
	requiresCheck bool
	// isOptional tells for each lock whether its last claim that was not lost was optional.
	isOptional *sync.Map
	// isOrdered is true in the copy that HoldOrdered uses. The guard of an ordered token does not tell how a hold has ended.
	isOrdered bool
}

// New is for integrations with PostgreSQL. Applications get their Fences from package fencedpgx, fencedsql or fencedmysql.
func New(query Query) *Fences { return NewWithChecker(query, postgres.Check) }

// NewWithChecker is like New, for this module's integrations with other databases.
func NewWithChecker(query Query, check transaction.Checker) *Fences {
	host, _ := os.Hostname()
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		panic(err)
	}
	return &Fences{run: query, check: check, holder: host + "_" + hex.EncodeToString(random[:]), isOptional: new(sync.Map)}
}

// Hold acquires lock, takes the fence of key under the FencedLock name (namespace/name), and calls work once. The statements that run with
// work's context carry the claim. The key of a lock without keys is "".
//
// If ctx comes from a running hold of the same key, work keeps that claim, even one that is no longer current.
//
// If the lock cannot be released, Hold returns the lock's error only if work succeeded and a transaction that it used is still open: roll that back.
func (f *Fences) Hold(ctx context.Context, name, key string, lock Lock, work func(context.Context) error) error {
	return f.HoldKeys(ctx, name, []string{key}, lock, work)
}

// HoldKeys is like Hold, for a lock that locks several keys at once. Each statement carries the claims of all of them.
func (f *Fences) HoldKeys(ctx context.Context, name string, keys []string, lock Lock, work func(context.Context) error) error {
	ctx, release, err := f.AcquireKeys(ctx, name, keys, lock)
	if err != nil {
		return err
	}
	return runUntil(ctx, work, release)
}

// Acquire is like Hold, for code that locks and defers the unlock. The hold lasts until release is called.
//
//	ctx, release, err := fences.Acquire(ctx, "prod/report", id, fencedlock.LockFuncs(mutex.Lock, mutex.Unlock))
//	if err != nil {
//		return err
//	}
//	defer release(&err)
//
// release takes the work's error, and replaces it with what Hold would return. With nil, it only logs. Calling it again does nothing.
func (f *Fences) Acquire(ctx context.Context, name, key string, lock Lock) (held context.Context, release func(*error), err error) {
	return f.AcquireKeys(ctx, name, []string{key}, lock)
}

// AcquireKeys is like Acquire, for a lock that locks several keys at once.
func (f *Fences) AcquireKeys(ctx context.Context, name string, keys []string, lock Lock) (held context.Context, release func(*error), err error) {
	return f.acquire(ctx, name, keys, lock.Acquire, lock.Release, func(missing []string) ([]string, error) {
		// Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor.
		ticket, err := f.query(ctx, postgres.Ticket, name)
		for err == nil {
			if err = lock.Acquire(ctx); err != nil {
				break
			}
			var claims []string
			if claims, ticket, err = f.takeWhileOwned(ctx, name, missing, ticket, lock); claims != nil {
				return claims, nil
			}
			_ = releaseLock(ctx, lock.Release)
		}
		return nil, err
	})
}

// takeWhileOwned returns the claims or, if the lock has to be acquired again, a new ticket.
func (f *Fences) takeWhileOwned(ctx context.Context, name string, keys []string, ticket string, lock Lock) (claims []string, next string, err error) {
	checker, canCheck := lock.(interface {
		Owned(context.Context) (bool, error)
	})
	for {
		if claims, err = f.takeAll(ctx, name, keys, ticket); postgres.State(err) != postgres.FenceMoved {
			return claims, "", err
		}
		if ticket, err = f.query(ctx, postgres.Ticket, name); err != nil || !canCheck {
			return nil, ticket, err
		}
		if owned, err := checker.Owned(ctx); err != nil || !owned {
			return nil, ticket, err
		}
	}
}

// takeAll returns a claim for each key. One ticket serves all of them. Each take commits before the next begins, so takes cannot deadlock.
func (f *Fences) takeAll(ctx context.Context, name string, keys []string, ticket string) (claims []string, _ error) {
	for _, key := range keys {
		claim, err := f.query(ctx, postgres.TakeChecked, name, ticket, key)
		if err != nil {
			return nil, err
		}
		claims = append(claims, claim)
	}
	return claims, nil
}

// HoldOrdered is like Hold, and presents the lock's own token to the fence.
func (f *Fences) HoldOrdered(ctx context.Context, name string, lock OrderedLock, work func(context.Context) error) error {
	acquire := func(ctx context.Context) error {
		_, err := lock.Acquire(ctx)
		return err
	}
	ordered := *f
	ordered.isOrdered = true
	held, release, err := ordered.acquire(ctx, name, []string{""}, acquire, lock.Release, func([]string) ([]string, error) {
		for {
			floor, err := f.query(ctx, postgres.Floor, name)
			if err != nil {
				return nil, err
			}
			token, err := lock.Acquire(ctx)
			if err != nil {
				return nil, err
			}
			claim, err := f.query(ctx, postgres.Take, name, floor, token, f.holder)
			if err == nil {
				return []string{claim}, nil
			}
			_ = releaseLock(ctx, lock.Release)
			if postgres.State(err) != postgres.FenceMoved {
				return nil, err
			}
		}
	})
	if err != nil {
		return err
	}
	return runUntil(held, work, release)
}

// acquire calls lockAndTake with the keys that ctx lacks, or with fencing off only lock. After an error, its other results are still safe to use.
func (f *Fences) acquire(
	ctx context.Context, name string, keys []string, lock, unlock func(context.Context) error, lockAndTake func([]string) ([]string, error),
) (context.Context, func(*error), error) {
	missing, err := keysToTake(ctx, name, keys)
	if len(missing) == 0 {
		return ctx, classify, err
	}
	claims := make([]string, len(missing))
	skips, err := f.skipsFence(ctx, name)
	if skips {
		err = lock(ctx)
	} else if err == nil {
		claims, err = lockAndTake(missing)
	}
	if err != nil {
		return ctx, classify, err
	}
	held, release := f.begin(ctx, name, missing, claims, unlock)
	return held, release, nil
}

// keysToTake returns the keys of which ctx has no running hold. They are sorted, so that two workers meet at their first common key.
func keysToTake(ctx context.Context, name string, keys []string) ([]string, error) {
	if len(keys) == 0 {
		return nil, fmt.Errorf(`fencedlock: the slice of keys of %s is empty: pass at least one, or "" for a lock without keys`, name)
	}
	missing := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		return slices.ContainsFunc(hold.Of(ctx), func(h *hold.Hold) bool { return h.IsFor(name, key) && !h.IsEnded.Load() })
	})
	slices.Sort(missing)
	missing = slices.Compact(missing)
	if err := reportLeftOpen(ctx, name, missing); err != nil {
		return nil, err
	}
	return missing, nil
}

// begin returns the context of a new hold, and the function that ends it.
func (f *Fences) begin(ctx context.Context, name string, keys, claims []string, unlock func(context.Context) error) (context.Context, func(*error)) {
	var all hold.Set
	for i, key := range keys {
		held := f.newHold(name, key, claims[i])
		held.DefersReads = f.defersReads(ctx, held)
		all = append(all, held)
	}
	// Each statement carries the claims of all keys.
	first := all[0]
	return hold.With(ctx, all...), func(err *error) {
		if first.IsEnded.Swap(true) {
			return
		}
		noteEnded(all)
		if err == nil {
			err = new(error)
		}
		isUncommitted := first.OpenTransactions.Load() > 0
		setCleanEnd(all, !f.isOrdered && f.endsCleanly(ctx, all))
		releaseErr := releaseLock(ctx, unlock)
		if releaseErr != nil {
			setCleanEnd(all, false)
		}
		switch {
		case *err != nil:
			classify(err)
		case releaseErr != nil && isUncommitted:
			// The lock's error makes the caller roll back. The guard cannot replace that if it only observes, or if the successor takes no fence.
			// Work that has been committed must not fail because its lock has expired.
			*err = releaseErr
		default:
			*err = f.reportUnused(ctx, first)
		}
	}
}

func (f *Fences) newHold(name, key, claim string) *hold.Hold {
	held := hold.New(claim)
	held.Name, held.Key = name, key
	held.IsLenient = func(ctx context.Context) bool { return f.isLenient(ctx, name) }
	// The fence of a lock without keys never expires, and a hold with fencing off has none.
	if key != "" && claim != "" {
		held.Extend = func(ctx context.Context) error {
			_, err := f.query(ctx, postgres.ExtendKey, name, claim)
			return err
		}
	}
	return held
}

// runUntil calls work, and then end with its error, even if it panics.
func runUntil(ctx context.Context, work func(context.Context) error, end func(*error)) (err error) {
	err = errAborted
	defer end(&err)
	return work(ctx)
}

func classify(err *error) {
	if err != nil {
		*err = postgres.Classify(*err)
	}
}

func (f *Fences) query(ctx context.Context, statement, name string, args ...any) (string, error) {
	// A take is not a write of the enclosing holds.
	value, err := f.run(hold.Without(ctx), statement, append([]any{name}, args...)...)
	state := postgres.State(err)
	// The same guard has issued the ticket, so it exists.
	if state == postgres.NoFunction && statement == postgres.TakeChecked {
		return "", fmt.Errorf("fencedlock: the guard for %s is outdated: upgrade the operator, or apply the output of `fencedlock guard print`. "+
			"On MySQL, the database user needs EXECUTE on fencedlock.*: %w", name, err)
	}
	if state == postgres.NoSchema || state == postgres.NoFunction {
		return "", fmt.Errorf("fencedlock: this database has no guard for %s: apply its WriteBoundary, and wait for GuardInstalled. %s: %w",
			name, postgres.OffHint, err)
	}
	if err != nil {
		// A claim whose take did not commit must not be used.
		return "", postgres.Classify(err)
	}
	return value, nil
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
