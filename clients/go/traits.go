package fencedlock

import (
	"reflect"
	"regexp"
	"runtime"
	"slices"
)

// Trait is a property of a lock that its functions do not show.
type Trait int

const (
	// Waits is the trait of a Waiting lock.
	Waits Trait = iota + 1
	// Reenters is the trait of a Reentrant lock.
	Reenters
	// shares is the trait of a read lock.
	shares
)

// Waiting declares that every worker waits for its turn at the lock. A hold then acquires it once, so a fair lock stays fair, and needs no
// database connection while it waits.
//
// A worker that stalls directly after acquiring such a lock may run after its successor has finished. So never declare a lock whose purpose is
// that only one worker runs a job.
func Waiting(lock Lock) Lock { return with(lock, Waits) }

// Reentrant declares that the lock grants itself again to its current owner, and to nobody else. A hold whose context comes from a running hold
// of the same key still acquires the lock, and then keeps that hold's claim.
func Reentrant(lock Lock) Lock { return with(lock, Reenters) }

type declared struct {
	Lock
	traits []Trait
}

func with(lock Lock, trait Trait) Lock {
	lock, traits := traitsOf(lock)
	return declared{lock, append(slices.Clip(traits), trait)}
}

// traitsOf returns the application's own lock, and what is known about it.
func traitsOf(lock Lock) (Lock, []Trait) {
	if known, ok := lock.(declared); ok {
		return known.Lock, known.traits
	}
	return lock, nil
}

// The runtime names a method value like this: sync.(*Mutex).Lock-fm.
var (
	waitingMethod = regexp.MustCompile(`^(sync\.\(\*(RW)?Mutex\)|go\.etcd\.io/etcd/\S+/concurrency\.\(\*Mutex\))\.Lock-fm$`)
	sharedMethod  = regexp.MustCompile(`\.(Try)?RLock(Context)?-fm$`)
)

// recognise returns the traits of a well-known method.
func recognise(lock any) []Trait {
	switch name := runtime.FuncForPC(reflect.ValueOf(lock).Pointer()).Name(); {
	case waitingMethod.MatchString(name):
		return []Trait{Waits}
	case sharedMethod.MatchString(name):
		return []Trait{shares}
	}
	return nil
}
