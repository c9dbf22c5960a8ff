package fencedlock

import (
	"context"
	"errors"
	"fmt"
	"os"

	"fencedlock.dev/clients/go/internal/guard"
)

// Fencing is a value of the environment variable FENCEDLOCK_FENCING.
type Fencing string

const (
	// On is the default.
	On Fencing = "on"
	// Off keeps the application's lock and skips the fence, for tests and development. A hold fails if its lock has an enforcing guard.
	Off Fencing = "off"
)

var errOff = errors.New("fencedlock: fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, but the writes of a former owner are not refused. " +
	"Use this only for tests and development")

// WithFencing returns the same fences with a setting that applies unless FENCEDLOCK_FENCING is set.
func (f *Fences) WithFencing(fencing Fencing) *Fences {
	changed := *f
	changed.fencing = fencing
	return &changed
}

// skipsFence reports whether a hold acquires only the application's lock.
func (f *Fences) skipsFence(ctx context.Context, name string) (bool, error) {
	fencing := Fencing(os.Getenv("FENCEDLOCK_FENCING"))
	if fencing == "" {
		fencing = f.fencing
	}
	if fencing == "" || fencing == On {
		return false, nil
	}
	if fencing != Off {
		return false, fmt.Errorf("fencedlock: FENCEDLOCK_FENCING must be on or off, not %q", fencing)
	}

	warnOnce(ctx, errOff)
	// Asked at each hold, because a guard can begin to enforce at any time.
	answer, err := f.askBriefly(ctx, guard.MaySkipFence, name)
	if err == nil && answer != guard.True {
		err = fmt.Errorf("fencedlock: fencing is off, but this database has an enforcing guard for %s, or this database user cannot rule one out: "+
			"remove FENCEDLOCK_FENCING=off or the framework's setting. On MySQL, a user of a test database needs the TRIGGER privilege on its schema", name)
	}
	return err == nil, err
}
