package fencedlock

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/mustchange"
)

// leftOpen has the holds that have ended before their transactions.
var leftOpen sync.Map

func noteEnded(holds hold.Set) {
	for _, h := range holds {
		h.IsEnded.Store(true)
		if h.ClaimedTransactions.Load() > 0 {
			leftOpen.Store(h, nil)
		}
	}
}

// reportLeftOpen reports a take that may wait for its caller's own transaction. Nothing links two holds of one goroutine, so the transaction may
// also be another request's, which commits in a moment. An error would fail that bystander, so only a strict test gets one.
func reportLeftOpen(ctx context.Context, name string, keys []string) error {
	isLeftOpen := false
	leftOpen.Range(func(entry, _ any) bool {
		if h := entry.(*hold.Hold); h.ClaimedTransactions.Load() == 0 {
			leftOpen.Delete(h)
		} else if h.Name == name && slices.Contains(keys, h.Key) {
			isLeftOpen = true
		}
		return true
	})
	if !isLeftOpen {
		return nil
	}

	err := fmt.Errorf("%san open transaction of this process has used an earlier hold of the same key of %s. "+
		"If it is the caller's own, the take may wait for it in vain: "+
		"commit before you hold the key again, or put one hold around the whole transaction", mustchange.Prefix, name)
	return mustchange.Report(ctx, err, false)
}
