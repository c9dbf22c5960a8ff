// Package guard describes what the holds need from the integration of a database. Start with Database.
package guard

import (
	"context"

	"fencedlock.dev/clients/go/internal/hold"
)

// Database is one pool, as the holds see it.
type Database struct {
	Call  Caller
	Check Checker
	// IsInUse is false if no connection of the pool can be in a transaction.
	IsInUse func() bool
	Locks   *Locks
}

// Caller runs a request in a transaction of its own at READ COMMITTED, and returns its answer. An error of the server has PostgreSQL's SQLSTATE.
type Caller func(ctx context.Context, request Request) (string, error)

// Checker runs work under the claims of the holds, in the transaction of a driver that the library does not wrap. run sends one statement to it.
type Checker func(ctx context.Context, holds hold.Set, run func(string) error, work func() error) error

// Request is a call of the worker protocol.
type Request struct {
	Call Call
	// Lock is the FencedLock, as namespace/name.
	Lock string
	// Arguments are strings, booleans, numbers or nil.
	Arguments []any
	// LiftLimit ends the request's time limit, and is nil if it has none. It is called once the request has a connection, if that is direct,
	// or if the request is a take that cannot answer Blocked.
	LiftLimit func()
}

// Call is the kind of a request.
type Call int

// The calls, with their arguments.
const (
	Ticket       Call = iota
	BeginHold         // key, ticket, whether the lock waits, whether the take may block
	EndHold           // claims, whether the work has succeeded
	ExtendKey         // claim
	ClaimState        // a claim, or Mode; only on MySQL
	Floor             // only on PostgreSQL
	TakeOrdered       // floor, token, holder
	MaySkipFence      // answers True or anything else
	Install           // the SQL
	ProcessID         // only on PostgreSQL
)

// Mode returns the argument for which ClaimState answers with the guard's mode.
func Mode(lock string) string { return lock + "=mode" }

// True is the answer of MaySkipFence if the lock has no guard that enforces.
const True = "true"

// The first word of the answer to BeginHold.
const (
	Taken   = "taken"
	Refused = "refused"
	Blocked = "blocked"
	Busy    = "busy"
)

// The modes of a guard. That of a test database refuses former owners, but no code that must change.
const (
	Enforced = "enforced"
	Observed = "observed"
	Testing  = "testing"
	Removed  = "removed"
)

// What a guard says about a claim. The other answers are "required" and "unknown".
const (
	// Optional means that the claim is current, and the workers' writes pass without it.
	Optional = "optional"
	Lost     = "lost"
)

// OffHint ends the errors for a database that has no guard.
const OffHint = "For tests and development, set FENCEDLOCK_FENCING=off"

// Missing begins the error for a lock without a guard.
func Missing(lock string) string { return "fencedlock: this database has no guard for " + lock }
