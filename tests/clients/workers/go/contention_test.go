package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedredsync"
)

// Each job starts a follow-up with its own context, and ends only when that has reached the lock, or has bypassed it.
func TestCheckedAnyFollowUpWithTheJobsContextWaitsForTheLock(t *testing.T) {
	const workers, jobs = 8, 5
	f := setUp(t, "3")
	f.ok(exec(f.ctx, f.db, "insert into counters values ('"+f.key+"', 0)"))
	read := []string{"query", "select concat('', n) from counters where run = '" + f.key + "'"}
	increment := func(ctx context.Context) error {
		value, err := f.db.do(ctx, read)
		return errors.Join(err, exec(ctx, f.db, "update counters set n = "+value+" + 1 where run = '"+f.key+"'"))
	}

	turn := make(chan struct{}, 1)
	var acquisitions atomic.Int64
	hold := func(ctx context.Context, arrive func(), work func(context.Context) error) error {
		acquire := func() {
			arrive()
			turn <- struct{}{}
			acquisitions.Add(1)
		}
		return f.fences.Hold(ctx, report, f.key, fencedlock.Waiting(fencedlock.LockFuncs(acquire, func() { <-turn })), work)
	}

	results := make(chan error, 2*workers*jobs)
	job := func(ctx context.Context) error {
		arrived := make(chan struct{})
		arrive := sync.OnceFunc(func() { close(arrived) })
		go func() {
			defer arrive()
			results <- hold(ctx, arrive, increment)
		}()
		<-arrived
		return increment(ctx)
	}
	for range workers {
		go func() {
			for range jobs {
				results <- hold(f.ctx, func() {}, job)
			}
		}()
	}
	for i := 0; i < cap(results); i++ {
		f.ok(<-results)
	}

	value, err := f.db.do(f.ctx, read)
	f.ok(err)
	f.equal(value, strconv.Itoa(cap(results)))
	f.equal(acquisitions.Load(), int64(cap(results)))
}

func TestCheckedAnyReentryKeepsItsClaimAfterTheOuterHold(t *testing.T) {
	f := setUp(t, "3")
	outer, releaseOuter, err := f.fences.Acquire(f.ctx, report, f.key, expired{})
	f.ok(err)
	inner, releaseInner, err := f.fences.Acquire(outer, report, f.key, fencedlock.Reentrant(expired{}))
	f.ok(err)
	releaseOuter(&err)
	f.ok(err)

	f.is(f.lateWrite(inner), fencedlock.ErrLostOwnership)
	releaseInner(&err)
	f.ok(f.lateWrite(inner))
}

func TestCheckedAnyFailedReentryKeepsItsGoroutinesChecked(t *testing.T) {
	f := setUp(t, "3")
	var inner context.Context
	f.ok(f.hold(func(ctx context.Context) error {
		f.is(f.fences.Hold(ctx, report, f.key, fencedlock.Reentrant(expired{}), func(ctx context.Context) error {
			inner = ctx
			return fs.ErrClosed
		}), fs.ErrClosed)
		return nil
	}))
	f.is(f.lateWrite(inner), fencedlock.ErrLostOwnership)
}

func TestLocksReadATicketIfTheOuterHoldEndsWhileTheyWait(t *testing.T) {
	f := setUp(t, "3")
	outer, releaseOuter, err := f.fences.Acquire(f.ctx, report, f.key, expired{})
	f.ok(err)
	former, acquisitions := fencedlock.Claims(outer), 0
	lock := fencedlock.LockFuncs(func() {
		acquisitions++
		releaseOuter(&err)
	}, func() {})

	f.ok(f.fences.Hold(outer, report, f.key, fencedlock.Reentrant(lock), func(ctx context.Context) error {
		f.equal(fencedlock.Claims(ctx) == former, false)
		return f.write(ctx)
	}))
	f.equal(acquisitions, 2)
}

// Only a waiting lock reads no ticket, so only it is acquired although the lock's guard is missing.
func TestLocksThatWaitAreRecognised(t *testing.T) {
	f := setUp(t, "3")
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Getenv("REDIS_PORT")})
	defer client.Close()
	hold := func(lock fencedlock.Lock) {
		f.fails(f.fences.Hold(f.ctx, "test/unguarded", f.key, lock, f.write), "has no guard")
	}

	for tries, waits := range map[int]bool{1: false, 2: true} {
		mutex := redsync.New(goredis.NewPool(client)).NewMutex(f.key, redsync.WithTries(tries), redsync.WithExpiry(timeout))
		hold(fencedredsync.Lock(mutex))
		f.equal(mutex.Value() != "", waits)
	}

	var mutex sync.RWMutex
	releases := 0
	unlock := func() {
		releases++
		mutex.Unlock()
	}
	hold(fencedlock.LockFuncs(mutex.TryLock, unlock))
	hold(fencedlock.LockFuncs(func() { mutex.Lock() }, unlock))
	f.equal(releases, 0)
	hold(fencedlock.LockFuncs(mutex.Lock, unlock))
	f.equal(releases, 1)
}

func TestLocksWithACallbackMayWaitOrReenter(t *testing.T) {
	f := setUp(t, "3")
	calls := 0
	using := func(ctx context.Context, body func(context.Context) error) error {
		if calls++; calls == 1 {
			f.takeOver()
		}
		return body(ctx)
	}

	f.ok(f.fences.HoldUsing(f.ctx, report, f.key, using, func(outer context.Context) error {
		return f.fences.HoldUsing(outer, report, f.key, using, func(inner context.Context) error {
			f.equal(fencedlock.Claims(inner), fencedlock.Claims(outer))
			return f.write(inner)
		}, fencedlock.Reenters)
	}, fencedlock.Waits))
	f.equal(calls, 2)
}

func TestLocksThatAreSharedAreRejected(t *testing.T) {
	f := setUp(t, "3")
	var mutex sync.RWMutex
	for _, lock := range []fencedlock.Lock{
		fencedlock.LockFuncs(mutex.RLock, mutex.RUnlock),
		fencedlock.Waiting(fencedlock.LockFuncs(mutex.TryRLock, mutex.RUnlock)),
	} {
		f.is(f.fences.Hold(f.ctx, report, f.key, lock, f.write), fencedlock.ErrSharedLock)
	}

	f.ok(f.fences.Hold(f.ctx, report, f.key, fencedlock.LockFuncs(mutex.TryLock, mutex.Unlock), f.write))
	f.equal(f.rows(), 1)
}
