// Package fencedredsync adapts the mutexes of redsync, on one Redis server or several (Redlock).
package fencedredsync

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/go-redsync/redsync/v4"

	fencedlock "fencedlock.dev/clients/go"
)

// Lock adapts a mutex. Its options decide how long Hold waits for it. Like the mutex, the result is for one goroutine.
//
// A mutex with more than one try, which is redsync's default, is a fencedlock.Waiting lock.
func Lock(mutex *redsync.Mutex) fencedlock.Lock {
	// The mutex has no method for its options.
	if tries := reflect.ValueOf(mutex).Elem().FieldByName("tries"); tries.CanInt() && tries.Int() > 1 {
		return fencedlock.Waiting(lock{mutex})
	}
	return lock{mutex}
}

type lock struct{ mutex *redsync.Mutex }

func (l lock) Acquire(ctx context.Context) error {
	err := l.mutex.LockContext(ctx)
	// redsync also returns ErrFailed when the context ends.
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	if _, isTaken := errors.AsType[*redsync.ErrTaken](err); isTaken || errors.Is(err, redsync.ErrFailed) {
		return fmt.Errorf("%w: %w", fencedlock.ErrNotAcquired, err)
	}
	return err
}

// Owned asks a quorum by extending the mutex. After a failure the mutex is acquired again, which reports a lasting error.
func (l lock) Owned(ctx context.Context) (bool, error) {
	owned, _ := l.mutex.ExtendContext(ctx)
	return owned, nil
}

func (l lock) Release(ctx context.Context) error {
	if released, err := l.mutex.UnlockContext(ctx); !released {
		return err
	}
	return nil
}
