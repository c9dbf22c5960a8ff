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
	"errors"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/postgres"
)

var (
	// ErrLostOwnership means that another worker owns the lock. Discard the work, including everything that was read for it.
	ErrLostOwnership = postgres.ErrLostOwnership
	// ErrStaleSnapshot means that a transaction on MySQL reads from a snapshot that is older than the hold, so it may have missed the previous
	// owner's writes. It also matches ErrLostOwnership. To avoid it, begin the transaction inside the hold, or use READ COMMITTED.
	ErrStaleSnapshot = postgres.ErrStaleSnapshot
	// ErrNotAcquired means that the application's lock or its key is busy, so no work has begun.
	ErrNotAcquired = errors.New("fencedlock: the lock is held by another worker")
	// ErrSharedLock means that the lock is a read lock. Use it without a hold.
	ErrSharedLock = errors.New("fencedlock: a shared lock has several owners at once, so it cannot be fenced")
)

// Fences takes the fences of one database. It is safe for concurrent use.
type Fences struct {
	database      guard.Database
	fencing       Fencing
	requiresCheck bool
	holder        string
}

// New is for this module's integrations. Applications get their Fences from package fencedpgx, fencedsql or fencedmysql.
func New(database guard.Database) *Fences { return &Fences{database: database, holder: newHolder()} }

// Hold acquires lock, takes the fence of key under the FencedLock name (namespace/name), and calls work once. The statements that run with
// work's context carry the claim. The key of a lock without keys is "".
//
// It returns the first of these: the error of work, ErrLostOwnership if another worker has taken the key, and the error of the lock's release.
// After the last two, roll back a surrounding transaction. What work has committed stands.
//
// A context is no ownership. If ctx comes from a hold of the same key, the lock is acquired and the key taken again, unless the lock is Reentrant.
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
// release takes the work's error, and replaces it with what Hold would return. With nil, it only logs, and the goroutines that have the hold's
// context stay checked. Calling it again does nothing.
func (f *Fences) Acquire(ctx context.Context, name, key string, lock Lock) (held context.Context, release func(*error), err error) {
	return f.AcquireKeys(ctx, name, []string{key}, lock)
}

// AcquireKeys is like Acquire, for a lock that locks several keys at once.
func (f *Fences) AcquireKeys(ctx context.Context, name string, keys []string, lock Lock) (held context.Context, release func(*error), err error) {
	lock, traits := traitsOf(lock)
	attempt, err := f.newAttempt(ctx, name, keys, traits)
	if err != nil {
		return ctx, classify, err
	}
	running, err := attempt.acquire(ctx, lock)
	if err != nil {
		return ctx, classify, err
	}
	return running.context(ctx), running.releaser(ctx, lock.Release), nil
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
