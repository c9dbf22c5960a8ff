package hold

import "sync/atomic"

// Database remembers that a pool has issued a checked claim, and therefore must have fencedlock.enter. Any other pool may lead to a database
// without a guard, which the work of a hold is free to use.
type Database struct{ isGuarded atomic.Bool }

// Record takes the result of a call of the worker protocol.
func (d *Database) Record(result string) {
	if checkedClaim.MatchString(result) {
		d.isGuarded.Store(true)
	}
}

// IsGuarded reports whether one of the results was a checked claim.
func (d *Database) IsGuarded() bool { return d.isGuarded.Load() }
