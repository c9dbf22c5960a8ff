// Package loss refuses statements before they are sent: for the losses of ownership that package fencedtest simulates, and for invalid claims.
package loss

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

// pending is a loss that waits for its hold. A nil key matches every key.
type pending struct {
	name string
	key  *string
}

var (
	// mutex guards waiting.
	mutex   sync.Mutex
	waiting []*pending
	// Outside tests, statements are not inspected.
	isInUse atomic.Bool
)

// Add makes the next matching hold that writes lose ownership. The result withdraws that, and reports whether it has happened.
func Add(name string, key *string) func() bool {
	mutex.Lock()
	defer mutex.Unlock()
	isInUse.Store(true)
	added := &pending{name, key}
	waiting = append(waiting, added)
	return func() bool {
		mutex.Lock()
		defer mutex.Unlock()
		return !remove(func(p *pending) bool { return p == added })
	}
}

// remove reports whether it found a waiting loss to remove.
func remove(matches func(*pending) bool) bool {
	index := slices.IndexFunc(waiting, matches)
	if index >= 0 {
		waiting = slices.Delete(waiting, index, index+1)
	}
	return index >= 0
}

// Refuse returns ErrLostOwnership if one of the holds has lost ownership, or is to lose it now. An invalid claim gives its own error.
func Refuse(holds hold.Set) error {
	if err := holds.Err(); err != nil || !isInUse.Load() {
		return err
	}
	mutex.Lock()
	defer mutex.Unlock()
	for _, h := range holds {
		if h.IsLost.Load() || remove(func(p *pending) bool { return p.name == h.Name && (p.key == nil || *p.key == h.Key) }) {
			h.IsLost.Store(true)
			return fmt.Errorf("%w: a test made this hold of %s lose ownership", postgres.ErrLostOwnership, h.Name)
		}
	}
	return nil
}

// RefuseWrite is like Refuse, but a loss refuses only a query that writes.
func RefuseWrite(query string, holds hold.Set) error {
	if !isInUse.Load() || len(holds) == 0 || !postgres.IsWrite(query) {
		return holds.Err()
	}
	return Refuse(holds)
}
