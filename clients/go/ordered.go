package fencedlock

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"os"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

// HoldOrdered is like Hold, and presents the lock's own token to the fence. That fence does not tell at the end whether the hold was lost.
func (f *Fences) HoldOrdered(ctx context.Context, name string, lock OrderedLock, work func(context.Context) error) error {
	attempt, err := f.newAttempt(ctx, name, []string{""}, nil)
	if err != nil {
		return err
	}

	var claim string
	if attempt.skipsFence {
		_, err = lock.Acquire(ctx)
	} else {
		claim, err = f.acquireOrdered(ctx, name, lock)
	}
	if err != nil {
		return err
	}

	held := hold.New(claim)
	held.Name, held.DefersReads = name, attempt.skipsFence
	running := &runningHold{fences: f, name: name, taken: hold.Set{held}, isOrdered: true}
	return runUntil(running.context(ctx), work, running.releaser(ctx, lock.Release))
}

// acquireOrdered returns a claim with the lock acquired, unless it fails.
func (f *Fences) acquireOrdered(ctx context.Context, name string, lock OrderedLock) (string, error) {
	for {
		floor, err := f.askBriefly(ctx, guard.Floor, name)
		if err != nil {
			return "", err
		}
		token, err := lock.Acquire(ctx)
		if err != nil {
			return "", err
		}

		claim, err := f.ask(ctx, guard.TakeOrdered, name, floor, token, f.holder)
		if err == nil {
			return claim, nil
		}
		_ = releaseLock(ctx, lock.Release)
		if postgres.State(err) != postgres.FenceMoved {
			return "", err
		}
	}
}

// newHolder returns the name under which one pool presents its tokens.
func newHolder() string {
	host, _ := os.Hostname()
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		panic(err)
	}
	return host + "_" + hex.EncodeToString(random[:])
}
