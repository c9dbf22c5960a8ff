// Package hold keeps the claims of a context. Start with Of.
package hold

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Hold is a claim in use. Contexts and transactions keep it after its end, unless that was clean.
type Hold struct {
	// Claim is empty with fencing off.
	Claim string
	// IsChecked is true if no trigger may check the claim, so that each transaction must call fencedlock.enter.
	IsChecked bool
	// Began is after the claim's take.
	Began Moment
	// Name and Key are empty for a claim that was obtained elsewhere.
	Name, Key string
	// Extend restarts the key's retention. It is nil if nothing expires.
	Extend func(context.Context) error
	// IsLenient asks the guard whether it still only observes, or serves tests. It is nil unless the take has said so.
	IsLenient func(context.Context) bool
	// DefersReads is true if a transaction need not be checked until it writes or commits.
	DefersReads bool

	// IsForwarded is true if a statement must fail in a database without the lock's guard.
	IsForwarded bool
	// Invalid is the error of every statement, if the text from elsewhere was no claim.
	Invalid error
	// ConfirmedIn has the pools whose guard has been asked about a claim from elsewhere.
	ConfirmedIn sync.Map

	Ending
	IsEnded atomic.Bool
	// IsUsed is true once a statement has carried the claim.
	IsUsed atomic.Bool
	// IsLost is true if a test has made the hold lose ownership.
	IsLost atomic.Bool
	// ClaimedTransactions counts the open transactions that have sent the claim, and may therefore delay a take.
	ClaimedTransactions atomic.Int64
}

// ErrInvalidClaim is exported by package fencedlock.
var ErrInvalidClaim = errors.New("fencedlock: invalid claim")

var (
	wholeClaim = regexp.MustCompile(`^[^\s/=]+/[^\s/=]+=[0-9]+@[^\r]+$`)
	// A Lease's claim ends with its holder's name, so the suffix alone is not enough.
	checkedClaim = regexp.MustCompile(`^[^=]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})-checked$`)
)

// New returns a hold that begins now.
func New(claim string) *Hold {
	return &Hold{Claim: claim, IsChecked: checkedClaim.MatchString(claim), Began: Now()}
}

// Moment orders the events of this process. Zero is never.
type Moment uint64

var clock atomic.Uint64

// Now returns a moment after all earlier ones.
func Now() Moment { return Moment(clock.Add(1)) }

// IsFor reports whether the hold has taken that key.
func (h *Hold) IsFor(name, key string) bool { return h.Name != "" && h.Name == name && h.Key == key }

// IsFromOutside reports whether the claim was obtained elsewhere.
func (h *Hold) IsFromOutside() bool { return h.Name == "" }

// Lock returns the lock that the claim names.
func (h *Hold) Lock() string {
	lock, _, _ := strings.Cut(h.Claim, "=")
	return lock
}

// Set lists holds from the outermost to the innermost. It is never changed in place.
type Set []*Hold

// Under `fencedlock run`, the whole process is inside the lock.
var process = Parse(os.Getenv("FENCEDLOCK_CLAIM"))

// Parse returns a hold for each line, or one that is Invalid.
func Parse(claims string) (set Set) {
	for _, claim := range strings.FieldsFunc(claims, func(character rune) bool { return character == '\n' }) {
		if !wholeClaim.MatchString(claim) {
			return Set{{Invalid: fmt.Errorf("%w: each line must be one whole claim, namespace/lock=epoch@holder", ErrInvalidClaim)}}
		}
		set = append(set, New(claim))
	}
	return set
}

type contextKey struct{}

// Of returns the holds whose claims the context's statements carry on the calling goroutine.
func Of(ctx context.Context) Set { return All(ctx).Filter((*Hold).AppliesToCaller) }

// All returns the holds of the process and of the context, including those that have ended cleanly.
func All(ctx context.Context) Set {
	if set, ok := ctx.Value(contextKey{}).(Set); ok {
		return set
	}
	return process
}

// With adds holds to the context. Each replaces an earlier one for the same key.
func With(ctx context.Context, added ...*Hold) context.Context {
	kept := All(ctx).Filter(func(earlier *Hold) bool {
		return !slices.ContainsFunc(added, func(h *Hold) bool { return earlier.IsFor(h.Name, h.Key) })
	})
	return context.WithValue(ctx, contextKey{}, kept.Union(added))
}

// Inherit adds the holds and the setting of another context.
func Inherit(ctx, other context.Context) context.Context {
	if AllowsProcedures(other) {
		ctx = AllowProcedures(ctx)
	}
	return With(ctx, Of(other)...)
}

// Without returns a context whose statements carry no claim, not even that of the process.
func Without(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, Set(nil))
}

type proceduresKey struct{}

// AllowProcedures returns a context for which AllowsProcedures is true.
func AllowProcedures(ctx context.Context) context.Context {
	return context.WithValue(ctx, proceduresKey{}, true)
}

// AllowsProcedures reports whether the application accepts that a procedure of MySQL may end the check.
func AllowsProcedures(ctx context.Context) bool { return ctx.Value(proceduresKey{}) != nil }

// IsOutside reports whether the set has no more than the claims of the process.
func (s Set) IsOutside() bool { return process.Includes(s) }

// IsChecked reports whether one of the holds is.
func (s Set) IsChecked() bool {
	return slices.ContainsFunc(s, func(h *Hold) bool { return h.IsChecked })
}

// IsEnforced is false if the guards of all checked claims are lenient. It asks the database each time, because they can begin to enforce at any time.
func (s Set) IsEnforced(ctx context.Context) bool {
	return slices.ContainsFunc(s, func(h *Hold) bool { return h.IsChecked && (h.IsLenient == nil || !h.IsLenient(ctx)) })
}

// Unfenced returns the running holds with fencing off.
func (s Set) Unfenced() Set {
	return s.Filter(func(h *Hold) bool { return h.Claim == "" && !h.IsEnded.Load() })
}

// Err returns the error of an invalid claim.
func (s Set) Err() error {
	for _, h := range s {
		if h.Invalid != nil {
			return h.Invalid
		}
	}
	return nil
}

// DefersReads reports whether there are holds, and the check of each can wait for the transaction's first write or its commit.
func (s Set) DefersReads() bool {
	return len(s) > 0 && !slices.ContainsFunc(s, func(h *Hold) bool { return !h.DefersReads || h.IsEnded.Load() })
}

// Includes reports whether s has each of the other holds.
func (s Set) Includes(other Set) bool { return len(s.Union(other)) == len(s) }

// Union appends the other holds that s lacks.
func (s Set) Union(other Set) Set {
	for _, h := range other {
		if !slices.Contains(s, h) {
			s = append(slices.Clip(s), h)
		}
	}
	return s
}

// Filter returns the holds for which keep is true.
func (s Set) Filter(keep func(*Hold) bool) (kept Set) {
	for _, h := range s {
		if keep(h) {
			kept = append(kept, h)
		}
	}
	return kept
}

// Claims returns the distinct claims, one per line.
func (s Set) Claims() string {
	var lines []string
	for _, h := range s {
		if h.Claim != "" && !slices.Contains(lines, h.Claim) {
			lines = append(lines, h.Claim)
		}
	}
	return strings.Join(lines, "\n")
}

// MarkUsed records that a statement carries the claims.
func (s Set) MarkUsed() {
	for _, h := range s {
		h.IsUsed.Store(true)
	}
}
