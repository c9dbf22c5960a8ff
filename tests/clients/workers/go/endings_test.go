package main

import (
	"context"
	"errors"
	"io/fs"
	"runtime"
	"testing"

	fencedlock "fencedlock.dev/clients/go"
)

// inGoroutine waits for work, which may also panic or call runtime.Goexit.
func inGoroutine(work func()) (panicked any) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { panicked = recover() }()
		work()
	}()
	<-done
	return panicked
}

// lateWrite writes with the context of a hold that has ended, on a new goroutine and after a takeover.
func (f fixture) lateWrite(ctx context.Context) (err error) {
	f.takeOver()
	inGoroutine(func() { err = f.write(context.WithoutCancel(ctx)) })
	return err
}

func TestCheckedAnyHoldEndsCleanlyOnlyAfterASuccess(t *testing.T) {
	f := setUp(t, "3")
	var held context.Context
	forms := map[string]func(ctx context.Context, work func(context.Context) error) error{
		"Hold": func(ctx context.Context, work func(context.Context) error) error {
			return f.fences.Hold(ctx, report, f.key, expired{}, work)
		},
		"HoldUsing": func(ctx context.Context, work func(context.Context) error) error {
			return f.fences.HoldUsing(ctx, report, f.key, func(ctx context.Context, body func(context.Context) error) error { return body(ctx) }, work)
		},
		"Acquire": func(ctx context.Context, work func(context.Context) error) (err error) {
			ctx, release, err := f.fences.Acquire(ctx, report, f.key, expired{})
			defer func() { release(&err) }()
			return errors.Join(err, work(ctx))
		},
	}
	endings := map[string]func(cancel func()) error{
		"success":      func(func()) error { return nil },
		"error":        func(func()) error { return fs.ErrClosed },
		"panic":        func(func()) error { panic("in the work") },
		"Goexit":       func(func()) error { runtime.Goexit(); return nil },
		"cancellation": func(cancel func()) error { cancel(); return nil },
	}

	for form, hold := range forms {
		for ending, end := range endings {
			t.Log(form, ending)
			ctx, cancel := context.WithCancel(f.ctx)
			panicked := inGoroutine(func() {
				_ = hold(ctx, func(ctx context.Context) error {
					held = ctx
					return end(cancel)
				})
			})
			cancel()

			f.equal(panicked != nil, ending == "panic")
			f.equal(errors.Is(f.lateWrite(held), fencedlock.ErrLostOwnership), ending != "success")
		}
	}
	f.equal(f.rows(), len(forms))
}

func TestCheckedAnyReleaseWithoutAnOutcomeFreesOnlyItsOwnGoroutine(t *testing.T) {
	f := setUp(t, "3")
	ctx, release, err := f.fences.Acquire(f.ctx, report, f.key, expired{})
	f.ok(err)
	f.ok(f.write(ctx))
	release(nil)

	f.is(f.lateWrite(ctx), fencedlock.ErrLostOwnership)
	f.ok(f.write(ctx))
	f.equal(f.rows(), 2)
}

func TestLocksReportTheLossWithTheErrorOfTheirRelease(t *testing.T) {
	f := setUp(t, "3")
	lose := func(context.Context) error {
		f.takeOver()
		return nil
	}
	failing := fencedlock.LockFuncs(func() {}, func() error { return fs.ErrClosed })
	using := func(ctx context.Context, body func(context.Context) error) error {
		return errors.Join(body(ctx), fs.ErrClosed)
	}

	f.is(f.fences.Hold(f.ctx, report, f.key, failing, lose), fencedlock.ErrLostOwnership, fs.ErrClosed)
	f.is(f.fences.HoldUsing(f.ctx, report, f.key, using, lose), fencedlock.ErrLostOwnership, fs.ErrClosed)
	f.equal(f.fences.WithRequireCheck().Hold(f.ctx, report, f.key, failing, func(context.Context) error { return nil }), fs.ErrClosed)
	f.fails(f.fences.Hold(f.ctx, report, f.key, fencedlock.LockFuncs(func() {}, func() bool { return false }), f.write), "returned false")
}

func TestLocksReportTheirErrorsDuringAPanic(t *testing.T) {
	f := setUp(t, "3")
	failing := fencedlock.LockFuncs(func() {}, func() error { return fs.ErrClosed })
	var err error
	inGoroutine(func() {
		defer func() { err = f.fences.Hold(f.ctx, report, f.key, failing, f.write) }()
		panic("before the clean-up")
	})
	f.is(err, fs.ErrClosed)
}

func TestAnyInvalidClaimFailsEachStatement(t *testing.T) {
	f := setUp(t, "3")
	ctx := fencedlock.WithClaim(f.ctx, "garbage")
	f.is(context.Cause(ctx), fencedlock.ErrInvalidClaim)
	f.is(f.write(context.WithoutCancel(ctx)), fencedlock.ErrInvalidClaim)
	f.is(f.fences.Check(ctx, nil, nil), fencedlock.ErrInvalidClaim)
	f.equal(f.rows(), 0)
}

func TestCheckedAnyCheckPutsClaimsFromOutsideToTheirGuard(t *testing.T) {
	f := setUp(t, "3")
	check := func(ctx context.Context) error {
		tx, err := f.plain.Begin()
		f.ok(err)
		// A caller that ignores the error commits nothing either.
		defer tx.Commit()
		return f.fences.Check(ctx, runOn(tx), func() error { return runOn(tx)(f.insert()) })
	}

	f.ok(f.hold(func(ctx context.Context) error {
		claim := fencedlock.Claims(ctx)
		f.is(check(fencedlock.WithClaim(f.ctx, claim[:len(claim)-1])), fencedlock.ErrLostOwnership)

		unguarded, err := fencedlock.Forwarded(f.ctx, "test/unguarded", "test/unguarded"+claim[len(report):])
		f.ok(err)
		f.fails(check(unguarded), "has no guard for test/unguarded")

		forwarded, err := fencedlock.Forwarded(f.ctx, report, claim)
		f.ok(err)
		return check(forwarded)
	}))
	f.equal(f.rows(), 1)
}
