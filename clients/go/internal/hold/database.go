package hold

import (
	"sync"
	"sync/atomic"
)

// Database remembers that a pool has issued a checked claim, and therefore must have fencedlock.enter. Any other pool may lead to a database
// without a guard, which the work of a hold is free to use.
type Database struct {
	isGuarded atomic.Bool

	mutex sync.RWMutex
	// functions has the locks' own functions that are known to exist.
	functions map[string]bool
}

const maxFunctions = 1024

// Record takes the result of a call of the worker protocol.
func (d *Database) Record(result string) {
	if checkedClaim.MatchString(result) {
		d.isGuarded.Store(true)
	}
}

// IsGuarded reports whether one of the results was a checked claim.
func (d *Database) IsGuarded() bool { return d.isGuarded.Load() }

// HasFunction reports whether the function is known to exist.
func (d *Database) HasFunction(name string) bool {
	d.mutex.RLock()
	defer d.mutex.RUnlock()
	return d.functions[name]
}

// RememberFunction records that the function exists. It may forget the others.
func (d *Database) RememberFunction(name string) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if d.functions == nil || len(d.functions) >= maxFunctions {
		d.functions = map[string]bool{}
	}
	d.functions[name] = true
}

// ForgetFunction records that the function is gone.
func (d *Database) ForgetFunction(name string) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	delete(d.functions, name)
}
