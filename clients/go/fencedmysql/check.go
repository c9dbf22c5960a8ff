package fencedmysql

import (
	"fmt"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/transaction"
)

// check is MySQL's transaction.Checker.
func check(claims string, run func(string) error, work func() error) (err error) {
	if err := transaction.RequireOpen(run); err != nil {
		return err
	}
	// The variable would outlive the transaction, and reach the connection's next user.
	defer func() {
		if failure := run(setClaims("")); failure != nil && err == nil {
			err = fmt.Errorf("fencedlock: the claim may have stayed on the connection: commit after Check, not in its work: %w", failure)
		}
	}()
	statement := setClaims(claims)
	if hold.Parse(claims).IsChecked() {
		statement = enter(claims)
	}
	err = run(statement)
	isAccepted := err == nil
	if isAccepted {
		err = work()
	}
	if refusal := refusalIn(err); refusal != nil {
		abort(run)
		return refusal
	}
	if !isAccepted {
		abort(run)
	}
	return err
}

// abort does what an error does in PostgreSQL: neither earlier nor later writes can commit. It fails only with the connection or the transaction.
func abort(run func(string) error) {
	if run("rollback") == nil {
		_ = run("start transaction read only")
	}
}
