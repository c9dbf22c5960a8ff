package fencedlock

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"fencedlock.dev/clients/go/internal/hold"
)

// ErrInvalidClaim means that text is no claim, or that a forwarded claim is missing, incomplete or of another lock. Reject the request.
var ErrInvalidClaim = hold.ErrInvalidClaim

var epochAndHolder = regexp.MustCompile(`^[0-9]+@.`)

// Claim returns the innermost claim of lock (namespace/name) in ctx, for a receiver that calls Forwarded. It is empty if there is none.
func Claim(ctx context.Context, lock string) (claim string) {
	for _, h := range hold.All(ctx) {
		if strings.HasPrefix(h.Claim, lock+"=") {
			claim = h.Claim
		}
	}
	return claim
}

// Forwarded is like WithClaim, for text from another process. It returns ErrInvalidClaim unless that is one whole checked claim of lock
// (namespace/name). The context is then cancelled, so that a caller who ignores the error cannot write with it.
//
// A statement with the context fails in a database that lacks the guard of lock.
func Forwarded(ctx context.Context, lock, claim string) (context.Context, error) {
	return forwarded(ctx, lock, claim, false)
}

// ForwardedToTriggers is like Forwarded, but accepts any claim of lock. Use it only if triggers guard the tables, because they refuse a truncated one.
func ForwardedToTriggers(ctx context.Context, lock, claim string) (context.Context, error) {
	return forwarded(ctx, lock, claim, true)
}

func forwarded(ctx context.Context, lock, claim string, hasTriggers bool) (context.Context, error) {
	prefix := lock + "="
	held := hold.New(claim)
	held.IsForwarded = true

	var problem, hint string
	switch {
	case claim == "":
		problem = "missing"
	case strings.ContainsAny(claim, "\n\r"):
		problem = "more than one line"
	case !strings.HasPrefix(claim, prefix) && !strings.HasPrefix(prefix, claim):
		problem = "of another lock"
	case !strings.HasPrefix(claim, prefix) || !epochAndHolder.MatchString(claim[len(prefix):]):
		problem = "incomplete"
	case hasTriggers || held.IsChecked:
		return hold.With(ctx, held), nil
	default:
		problem, hint = "incomplete", ". If triggers guard the lock's tables, call ForwardedToTriggers"
	}

	err := fmt.Errorf("%w: the forwarded claim for %s is %s: reject the request, and make the sender forward one whole claim of that lock%s",
		ErrInvalidClaim, lock, problem, hint)
	return withOutside(ctx, hold.Set{{Invalid: err}}), err
}
