package lease_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/lease"
)

// The example runs against a real API server, with the current client-go. This test is for the oldest one.
func TestAHoldHasItsGrantUntilALaterEpochExists(t *testing.T) {
	const term = `"leaseTransitions": 1, "acquireTime": "2026-01-01T00:00:00.000000Z"`
	var latest atomic.Int64
	latest.Store(7)
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		response.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(request.URL.Path, "/namespaces/prod/leases/report") {
			fmt.Fprintf(response, `{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"uid": "u"},
				"spec": {"holderIdentity": "a", %s}}`, term)
			return
		}
		fmt.Fprintf(response, `{"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"uid": "v"},
			"status": {"epoch": %d, "grant": {"epoch": 7, "holder": "a", "state": "Active", "term": {"leaseUid": "u", %s}}}}`, latest.Load(), term)
	}))
	defer server.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	var claims string
	holder := lease.Holder{Client: dynamic.NewForConfigOrDie(&rest.Config{Host: server.URL}), Lock: "prod/report", Identity: "a"}
	err := lease.Hold(ctx, holder, func(ctx context.Context, _ int64) error {
		claims = fencedlock.Claims(ctx)
		latest.Store(8)
		<-ctx.Done()
		return nil
	})
	if claims != "prod/report=7@a" || !errors.Is(err, fencedlock.ErrLostOwnership) {
		t.Fatalf("got the claims %q and the error %v", claims, err)
	}
}
