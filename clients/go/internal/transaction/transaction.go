// Package transaction decides which claims each statement of an open transaction carries.
package transaction

import (
	"context"

	"fencedlock.dev/clients/go/internal/hold"
)

// State belongs to one transaction, including its savepoints. Nil stands for autocommit mode.
type State struct {
	// begun has the holds in which the transaction began.
	begun hold.Set
	// used has the holds under which it has run a statement.
	used    hold.Set
	isEnded bool
}

// Begin returns the state of a transaction that begins with ctx.
func Begin(ctx context.Context) *State { return &State{begun: hold.Of(ctx)} }

// BeginSavepoint adds the holds of a nested transaction.
func (s *State) BeginSavepoint(ctx context.Context) { s.record(hold.Of(ctx)) }

// Use records a statement, and returns the holds whose claims it carries. A read counts too, because a function may write.
//
// The transaction keeps its holds, whichever context sends the statement. Only a statement of a later hold leaves out the triggers' claims of
// those that have ended, because it is none of their work.
func (s *State) Use(ctx context.Context) hold.Set {
	own := hold.Of(ctx)
	if s == nil {
		return own
	}
	kept := s.used
	if !own.IsOutside() {
		kept = kept.Filter(func(h *hold.Hold) bool { return h.IsChecked || !h.IsEnded.Load() })
	}
	carried := s.begun.Union(kept).Union(own)
	s.record(carried)
	return carried
}

func (s *State) record(holds hold.Set) {
	if s.isEnded {
		return
	}
	all := s.used.Union(holds)
	for _, h := range all[len(s.used):] {
		h.OpenTransactions.Add(1)
	}
	s.used = all
}

// Holds returns all holds of the transaction. Its commit needs their claims, because deferred triggers may write.
func (s *State) Holds() hold.Set {
	if s.isEnded {
		return nil
	}
	return s.begun.Union(s.used)
}

// End records a commit or rollback. Repeating it does nothing.
func (s *State) End() {
	for _, h := range s.used {
		h.OpenTransactions.Add(-1)
	}
	s.used, s.isEnded = nil, true
}
