package fencedlock

import (
	"context"
	"errors"
	"reflect"
)

// Lock is a lock without a fencing token. LockFuncs and UnlockFunc make one from the functions that a lock already has.
//
// If it also has the method Owned(context.Context) (bool, error), a contended take is repeated without releasing it.
type Lock interface {
	// Acquire returns ErrNotAcquired if the lock is busy.
	Acquire(ctx context.Context) error
	Release(ctx context.Context) error
}

// OrderedLock is a lock whose service issues increasing tokens.
type OrderedLock interface {
	// Acquire returns ErrNotAcquired if the lock is busy.
	Acquire(ctx context.Context) (token int64, err error)
	Release(ctx context.Context) error
}

// Func lists the usual signatures of the functions that acquire or release a lock.
type Func interface {
	~func() | ~func() error | ~func() bool | ~func() (bool, error) |
		~func(context.Context) | ~func(context.Context) error | ~func(context.Context) bool | ~func(context.Context) (bool, error)
}

// LockFuncs makes a Lock from two functions, such as mutex.Lock and mutex.Unlock. Their errors reach the caller unchanged. If lock returns
// false without an error, the hold returns ErrNotAcquired. If unlock does, the release has failed.
//
// lock must really acquire the lock. It is called again, after unlock, if another worker's take comes first.
func LockFuncs[L, U Func](lock L, unlock U) Lock {
	return declared{funcs[L, U]{lock, unlock}, recognise(lock)}
}

type funcs[L, U Func] struct {
	lock   L
	unlock U
}

func (f funcs[L, U]) Acquire(ctx context.Context) error {
	ok, err := call(ctx, f.lock)
	if !ok && err == nil {
		return ErrNotAcquired
	}
	return err
}

func (f funcs[L, U]) Release(ctx context.Context) error {
	ok, err := call(ctx, f.unlock)
	if !ok && err == nil {
		return errors.New("fencedlock: the lock's release returned false, so the lock may have expired")
	}
	return err
}

// UnlockFunc makes a Lock from a function that acquires a lock and returns the function that releases it. Its errors reach the caller
// unchanged, and a nil function without an error becomes ErrNotAcquired. The result is for one hold at a time.
func UnlockFunc[U Func](lock func(context.Context) (U, error)) Lock {
	var unlock U
	return LockFuncs(func(ctx context.Context) (_ bool, err error) {
		unlock, err = lock(ctx)
		return unlock != nil, err
	}, func(ctx context.Context) (bool, error) {
		return call(ctx, unlock)
	})
}

// call runs any Func. A type switch would miss named types, such as context.CancelFunc.
func call[F Func](ctx context.Context, f F) (ok bool, err error) {
	function := reflect.ValueOf(f)
	arguments := []reflect.Value{reflect.ValueOf(ctx)}[:function.Type().NumIn()]
	ok = true
	for _, result := range function.Call(arguments) {
		if result.Kind() == reflect.Bool {
			ok = result.Bool()
		} else {
			err, _ = result.Interface().(error)
		}
	}
	return ok, err
}
