// Package transaction decides which claims each statement of an open transaction carries.
package transaction

import (
	"context"
	"slices"

	"fencedlock.dev/clients/go/internal/hold"
)

// State belongs to one transaction, including its savepoints. Nil stands for autocommit mode.
type State struct {
	// begun has the holds in which the transaction began.
	begun hold.Set
	// read has the holds under which it has read without a check. Its first write or its commit checks them.
	read hold.Set
	// used has the holds whose claims it has sent.
	used    hold.Set
	isEnded bool
}

// Begin returns the state of a transaction that begins with ctx.
func Begin(ctx context.Context) *State { return &State{begun: hold.Of(ctx)} }

// BeginSavepoint adds the holds of a nested transaction.
func (s *State) BeginSavepoint(ctx context.Context) {
	if own := hold.Of(ctx); s.defersRead(own) {
		s.read = s.read.Union(own)
	} else {
		s.record(own)
	}
}

// Use records a statement, and returns the holds whose claims it carries. isRead is asked only if that makes a difference.
//
// The transaction keeps its holds, whichever context sends the statement. Only a statement of a later hold leaves out the triggers' claims of
// those that have ended, because it is none of their work.
func (s *State) Use(ctx context.Context, isRead func() bool) hold.Set {
	own := hold.Of(ctx)
	own.NoteWorker()
	if s == nil {
		return own
	}
	if s.defersRead(own) && isRead() {
		s.read = s.unchecked().Union(own)
		s.read.MarkUsed()
		return nil
	}

	kept := s.used
	if !own.IsOutside() {
		kept = kept.Filter(func(h *hold.Hold) bool { return h.IsChecked || !h.IsEnded.Load() })
	}
	carried := s.unchecked().Union(kept).Union(own)
	s.record(carried)
	return carried
}

// unchecked returns the holds in which the transaction has begun or read. One that it has sent stays even after a clean end.
func (s *State) unchecked() hold.Set {
	return s.begun.Union(s.read).Filter(func(h *hold.Hold) bool { return h.AppliesToCaller() || slices.Contains(s.used, h) })
}

func (s *State) defersRead(own hold.Set) bool {
	return len(s.used) == 0 && s.unchecked().Union(own).DefersReads()
}

func (s *State) record(holds hold.Set) {
	if s.isEnded {
		return
	}
	all := s.used.Union(holds)
	for _, h := range all[len(s.used):] {
		h.ClaimedTransactions.Add(1)
	}
	s.used = all
}

// Holds returns the holds whose claims the commit needs, for the check of its reads and for deferred triggers.
func (s *State) Holds() hold.Set {
	if s.isEnded {
		return nil
	}
	return s.unchecked().Union(s.used)
}

// End records a commit or rollback. Repeating it does nothing.
func (s *State) End() {
	for _, h := range s.used {
		h.ClaimedTransactions.Add(-1)
	}
	s.read, s.used, s.isEnded = nil, nil, true
}
