package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedredsync"
)

func TestAnyLockAndDeferredUnlockAreFenced(t *testing.T) {
	f := setUp(t, "3")
	var mutex sync.Mutex
	job := func(meanwhile func()) (err error) {
		ctx, release, err := f.fences.Acquire(f.ctx, report, f.key, fencedlock.LockFuncs(mutex.TryLock, mutex.Unlock))
		if err != nil {
			return err
		}
		defer release(&err)
		meanwhile()
		return f.write(ctx)
	}
	f.ok(job(func() {}))
	mutex.Lock()
	f.is(job(func() {}), fencedlock.ErrNotAcquired)
	mutex.Unlock()
	f.is(job(f.takeOver), fencedlock.ErrLostOwnership)
	f.equal(f.rows(), 1)
	f.equal(mutex.TryLock(), true)
}

func TestLocksAreReleasedOnce(t *testing.T) {
	f := setUp(t, "3")
	releases := 0
	lock := fencedlock.LockFuncs(func() {}, func() { releases++ })
	ctx, release, err := f.fences.Acquire(f.ctx, report, f.key, lock)
	f.ok(err)
	_, releaseNested, err := f.fences.Acquire(ctx, report, f.key, fencedlock.Reentrant(lock))
	f.ok(err)
	releaseNested(nil)
	releaseNested(nil)
	f.equal(releases, 1)
	release(nil)
	release(&err)
	f.equal(releases, 2)

	defer func() {
		f.equal(recover(), "in the work")
		f.equal(releases, 3)
	}()
	_ = f.fences.Hold(f.ctx, report, f.key, lock, func(context.Context) error { panic("in the work") })
}

func TestLocksKeepTheirErrors(t *testing.T) {
	f := setUp(t, "3")
	own := &fs.PathError{Op: "lock", Err: fs.ErrExist}
	for _, lock := range []fencedlock.Lock{
		fencedlock.LockFuncs(func() error { return own }, func() {}),
		fencedlock.LockFuncs(func(context.Context) (bool, error) { return false, own }, func(context.Context) error { return nil }),
		fencedlock.UnlockFunc(func(context.Context) (func(), error) { return nil, own }),
	} {
		f.equal(f.fences.Hold(f.ctx, report, f.key, lock, f.write), error(own))
	}
	f.equal(f.fences.HoldUsing(f.ctx, report, f.key, func(context.Context, func(context.Context) error) error { return own }, f.write), error(own))

	failing := fencedlock.LockFuncs(func() {}, func() (bool, error) { return false, own })
	f.is(f.db.transaction(f.ctx, func(tx database) error {
		return f.fences.Hold(f.ctx, report, f.key, failing, func(ctx context.Context) error { return exec(ctx, tx, f.insert()) })
	}), own)
	f.equal(f.rows(), 0)
}

func TestLocksOfRedsyncMatchBothErrors(t *testing.T) {
	f := setUp(t, "3")
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Getenv("REDIS_PORT")})
	defer client.Close()
	newMutex := func(options ...redsync.Option) *redsync.Mutex {
		return redsync.New(goredis.NewPool(client)).NewMutex(f.key, options...)
	}
	owner := newMutex(redsync.WithExpiry(timeout))
	f.ok(f.fences.Hold(f.ctx, report, f.key, fencedlock.LockFuncs(owner.LockContext, owner.Unlock), func(context.Context) error {
		err := f.fences.Hold(f.ctx, report, f.key, fencedredsync.Lock(newMutex(redsync.WithTries(1), redsync.WithExpiry(timeout))), f.write)
		f.is(err, fencedlock.ErrNotAcquired)
		f.equal(errors.As(err, new(*redsync.ErrTaken)), true)

		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()
		waiting := newMutex(redsync.WithExpiry(timeout), redsync.WithRetryDelayFunc(func(int) time.Duration {
			cancel()
			return timeout
		}))
		f.is(f.fences.Hold(ctx, report, f.key, fencedredsync.Lock(waiting), f.write), context.Canceled, redsync.ErrFailed)
		return nil
	}))
	f.equal(client.Exists(f.ctx, f.key).Val(), int64(0))
}

func TestLocksWithAnUnlockFunctionAreAcquiredAgainAfterALostRace(t *testing.T) {
	f := setUp(t, "3")
	var events []string
	f.ok(f.fences.Hold(f.ctx, report, f.key, fencedlock.UnlockFunc(func(context.Context) (context.CancelFunc, error) {
		attempt := len(events) / 2
		if events = append(events, "lock"); attempt == 0 {
			f.takeOver()
		}
		return func() { events = append(events, fmt.Sprint("unlock", attempt)) }, nil
	}), f.write))
	f.equal(strings.Join(events, " "), "lock unlock0 lock unlock1")
	f.equal(f.rows(), 1)

	busy := fencedlock.UnlockFunc(func(context.Context) (func() error, error) { return nil, nil })
	f.is(f.fences.Hold(f.ctx, report, f.key, busy, f.write), fencedlock.ErrNotAcquired)
}

func TestLocksWithACallbackRunTheWorkOnce(t *testing.T) {
	f := setUp(t, "3")
	calls := 0
	f.ok(f.fences.HoldUsing(f.ctx, report, f.key, func(ctx context.Context, body func(context.Context) error) error {
		if calls++; calls == 1 {
			f.takeOver()
		}
		return errors.Join(body(ctx), body(ctx))
	}, f.write))
	f.equal(calls, 2)
	f.equal(f.rows(), 1)

	var late func(context.Context) error
	f.is(f.fences.HoldUsing(f.ctx, report, f.key, func(_ context.Context, body func(context.Context) error) error {
		late = body
		return nil
	}, f.write), fencedlock.ErrNotAcquired)
	f.is(late(f.ctx), fencedlock.ErrNotAcquired)
	f.equal(f.rows(), 1)
}

func TestLocksWithACallbackCannotHideARefusal(t *testing.T) {
	f := setUp(t, "3")
	for _, own := range []error{nil, fs.ErrClosed} {
		using := func(_ context.Context, body func(context.Context) error) error {
			_ = body(context.Background())
			return own
		}
		// The outer hold's claim must survive a lock that has a context of its own.
		err := f.hold(func(ctx context.Context) error {
			f.takeOver()
			return f.fences.HoldUsing(ctx, report, f.key+"2", using, f.write)
		})
		f.is(err, fencedlock.ErrLostOwnership)
		f.equal(errors.Is(err, fs.ErrClosed), own != nil)
	}
	f.equal(f.rows(), 0)
}

func TestLocksWithACallbackMayLockSeveralKeys(t *testing.T) {
	f := setUp(t, "3")
	using := func(ctx context.Context, body func(context.Context) error) error { return body(ctx) }
	f.is(f.fences.HoldKeysUsing(f.ctx, report, []string{"0" + f.key, f.key}, using, func(ctx context.Context) error {
		f.takeOver()
		return f.write(ctx)
	}), fencedlock.ErrLostOwnership)
	f.fails(f.fences.HoldKeysUsing(f.ctx, report, nil, using, f.write), "is empty")
	f.fails(f.fences.HoldKeys(f.ctx, report, nil, expired{}, f.write), "is empty")
	f.equal(f.rows(), 0)
}

func TestAnyHoldHasOneClaimToForward(t *testing.T) {
	f := setUp(t, "3")
	var mutex sync.Mutex
	f.equal(fencedlock.Claim(f.ctx, report), "")
	f.ok(f.fences.Hold(f.ctx, report, f.key, fencedlock.LockFuncs(mutex.TryLock, mutex.Unlock), func(ctx context.Context) error {
		nested := fencedlock.WithClaim(ctx, report+"2=1@pod")
		f.equal(fencedlock.Claim(nested, report), fencedlock.Claims(ctx))
		return f.write(ctx)
	}))
}
