package fencedlock

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"fencedlock.dev/clients/go/internal/hold"
)

var (
	// leftOpen has the holds that have ended before their transactions.
	leftOpen sync.Map
	// warnedOfLeftOpen has the names of the locks with that warning.
	warnedOfLeftOpen sync.Map
)

func noteEnded(holds hold.Set) {
	for _, h := range holds {
		h.IsEnded.Store(true)
		if h.Claim != "" && h.OpenTransactions.Load() > 0 {
			leftOpen.Store(h, nil)
		}
	}
}

// warnIfLeftOpen reports a take that may wait for its caller's own transaction. Nothing links two holds of one goroutine, so the transaction may
// also be another request's, which commits in a moment. An error would fail that bystander.
func warnIfLeftOpen(ctx context.Context, name string, keys []string) {
	leftOpen.Range(func(entry, _ any) bool {
		if h := entry.(*hold.Hold); h.OpenTransactions.Load() == 0 {
			leftOpen.Delete(h)
		} else if h.Name == name && slices.Contains(keys, h.Key) {
			if _, isRepeated := warnedOfLeftOpen.LoadOrStore(name, nil); !isRepeated {
				slog.WarnContext(ctx, "fencedlock: an open transaction of this process has used an earlier hold of the same key of "+name+
					". If it is the caller's own, the take may wait for it and then terminate it: "+
					"commit before you hold the key again, or put one hold around the whole transaction")
			}
		}
		return true
	})
}
