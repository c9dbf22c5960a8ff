package fencedmysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

// calls runs the calls of the worker protocol for one pool.
type calls struct {
	db    sqldriver.DB
	locks guard.Locks
}

func (c *calls) call(ctx context.Context, request guard.Request) (answer string, err error) {
	err = c.db.Borrow(ctx, func(conn *sql.Conn) error {
		answer, err = send(ctx, conn, request)
		return err
	})
	return answer, withState(err)
}

// send calls a procedure, which commits itself and fails inside a transaction.
func send(ctx context.Context, conn *sql.Conn, request guard.Request) (answer string, err error) {
	lock, args := request.Lock, request.Arguments
	var statement string
	switch request.Call {
	case guard.Ticket:
		statement = callOf("ticket", lock)
	case guard.BeginHold:
		if request.LiftLimit != nil {
			request.LiftLimit()
		}
		statement = callOf("begin_hold", lock, args[0], args[1], args[2], nil)
	case guard.EndHold:
		statement = callOf("end_hold", lock, args[0], args[1])
	case guard.ClaimState:
		statement = callOf("claim_state", lock, args[0])
	case guard.ExtendKey:
		_, err = conn.ExecContext(ctx, callOf("extend_key", lock, args[0]))
		return "", err
	case guard.MaySkipFence:
		return maySkipFence(ctx, conn, lock)
	case guard.Install:
		return "", errors.New("fencedlock: a library cannot install the guard on MySQL: use the operator, or for tests `fencedlock guard install-for-tests`")
	default:
		return "", errors.New("fencedlock: MySQL does not support ordered tokens: use Hold with `epochs: Database`")
	}

	err = conn.QueryRowContext(ctx, statement).Scan(&answer)
	return answer, err
}

// callOf writes the arguments into the text. With parameters, the driver would spend a round trip on preparing it.
func callOf(procedure string, args ...any) string {
	values := make([]string, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			values[i] = fmt.Sprintf("_utf8mb4 x'%x'", arg)
		case nil:
			values[i] = "null"
		default:
			values[i] = fmt.Sprint(arg)
		}
	}
	return "call fencedlock." + procedure + "(" + strings.Join(values, ", ") + ")"
}

// needsGuard reports whether a statement under the hold must fail if the server cannot check it.
func (c *calls) needsGuard(h *hold.Hold) bool { return h.IsForwarded || c.locks.Has(h.Lock()) }

// confirm puts each claim from outside to its guard, once. fencedlock.enter skips a truncated claim, and one of an unknown lock.
func (c *calls) confirm(ctx context.Context, holds hold.Set) error {
	for _, h := range holds {
		if !h.IsFromOutside() || h.IsChecked && !h.IsForwarded {
			continue
		}
		if _, isConfirmed := h.ConfirmedIn.Load(c); isConfirmed {
			continue
		}
		if err := c.confirmOne(ctx, h); err != nil {
			return err
		}
		h.ConfirmedIn.Store(c, nil)
	}
	return nil
}

func (c *calls) confirmOne(ctx context.Context, h *hold.Hold) error {
	mode, err := c.ask(ctx, guard.ClaimState, h.Lock(), guard.Mode(h.Lock()))
	if err != nil && !lacksRoutine(err) {
		return err
	}

	hasKeys := mode == guard.Enforced || mode == guard.Testing || mode == guard.Observed
	switch {
	// The guard of a Lease does not tell its mode.
	case h.IsForwarded && (err != nil || !hasKeys && (h.IsChecked || keyClaim.MatchString(h.Claim))):
		return errors.New(guard.Missing(h.Lock()) + ", so it cannot check the forwarded claim. The database user needs EXECUTE on fencedlock.*")
	case !hasKeys || h.IsChecked:
		return nil
	}

	if state, err := c.ask(ctx, guard.ClaimState, h.Lock(), h.Claim); state != guard.Lost {
		return err
	}
	// The guard decides whether its mode refuses a lost claim.
	if _, err := c.ask(ctx, guard.ExtendKey, h.Lock(), h.Claim); err != nil {
		return postgres.Classify(fmt.Errorf("the statement is not from the owner of lock %s: %w", h.Lock(), err))
	}
	return nil
}

func (c *calls) ask(ctx context.Context, call guard.Call, lock, claim string) (string, error) {
	return c.call(hold.Without(ctx), guard.Request{Call: call, Lock: lock, Arguments: []any{claim}})
}
