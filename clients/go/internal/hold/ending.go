package hold

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
)

// Ending decides which goroutines keep a claim after its hold. They all share one context, so only their IDs tell them apart.
type Ending struct {
	// Reentries counts the running holds that have re-entered this one. The claim stays while there is one.
	Reentries atomic.Int64
	// MayHaveFailed is true if a part of the work has an unknown or bad outcome. After a clean end, only the hold's own goroutine is then free.
	MayHaveFailed atomic.Bool

	// workers has the goroutines that have run a statement during the hold. One that goes on afterwards may be abandoned work.
	workers sync.Map
	// owner is the goroutine that has ended the hold cleanly, or nil.
	owner atomic.Pointer[string]
}

// EndCleanly frees the calling goroutine from the claim, and all others that have run no statement during the hold.
func (e *Ending) EndCleanly() {
	owner := goroutine()
	e.owner.Store(&owner)
}

// AppliesToCaller reports whether the statements of the calling goroutine carry the claim.
func (e *Ending) AppliesToCaller() bool {
	owner := e.owner.Load()
	if owner == nil || e.Reentries.Load() > 0 {
		return true
	}

	caller := goroutine()
	_, hasWorked := e.workers.Load(caller)
	return caller != *owner && (hasWorked || e.MayHaveFailed.Load())
}

// NoteWorker records that the calling goroutine runs a statement under the holds.
func (s Set) NoteWorker() {
	var caller string
	for _, h := range s {
		if h.IsFromOutside() || h.IsEnded.Load() {
			continue
		}
		if caller == "" {
			caller = goroutine()
		}
		h.workers.LoadOrStore(caller, nil)
	}
}

// goroutine returns the caller's ID, which the runtime never reuses. A stack trace begins with "goroutine 7 [running]:".
func goroutine() string {
	var trace [40]byte
	id, _, _ := strings.Cut(strings.TrimPrefix(string(trace[:runtime.Stack(trace[:], false)]), "goroutine "), " ")
	return id
}
