package guard

import "sync"

// Locks remembers the locks whose checked claims a pool has issued, and whose check it therefore must have. Any other pool may lead to a
// database without a guard, which the work of a hold is free to use.
type Locks struct{ names sync.Map }

// Add records that the lock's guard is in this database.
func (l *Locks) Add(name string) { l.names.Store(name, nil) }

// Remove records that the lock's guard is gone.
func (l *Locks) Remove(name string) { l.names.Delete(name) }

// Has reports whether the lock's guard is known to be in this database.
func (l *Locks) Has(name string) bool {
	_, isKnown := l.names.Load(name)
	return isKnown
}
