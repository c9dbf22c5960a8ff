package postgres

import (
	"fmt"
	"slices"
	"sync/atomic"

	"fencedlock.dev/clients/go/internal/guard"
)

// Address remembers whether the connections of one pool lead directly to the server, where no pooler can make a call wait for its own caller.
type Address struct{ isDirect atomic.Pointer[bool] }

// Call passes a request to send, which must use one connection. If that is direct, the request has no time limit, and a take may block.
//
// processID is what the driver got at login, or 0 if that is unknown. A pooler invents it, so it then differs from the server's own answer.
func (a *Address) Call(request guard.Request, processID uint32, send func(guard.Request) (string, error)) (string, error) {
	if request.LiftLimit == nil || processID == 0 {
		return send(request)
	}
	if a.isDirect.Load() == nil {
		answer, err := send(guard.Request{Call: guard.ProcessID})
		if err != nil {
			return "", err
		}
		isDirect := answer == fmt.Sprint(processID)
		a.isDirect.Store(&isDirect)
	}

	if *a.isDirect.Load() {
		request.LiftLimit()
		if request.Call == guard.BeginHold {
			request.Arguments = append(slices.Clone(request.Arguments[:3]), true)
		}
	}
	return send(request)
}
