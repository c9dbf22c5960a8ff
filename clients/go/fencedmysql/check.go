package fencedmysql

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/transaction"
)

// checks numbers the savepoints. A nested check must not replace that of a surrounding one.
var checks atomic.Uint64

// check is MySQL's guard.Checker.
func (c *calls) check(ctx context.Context, holds hold.Set, run func(string) error, work func() error) (err error) {
	if err := transaction.RequireOpen(run); err != nil {
		return err
	}
	if err := c.confirm(ctx, holds); err != nil {
		abort(run)
		return err
	}

	// The variable would outlive the transaction, and reach the connection's next user.
	defer func() {
		if failure := run(setClaims("")); failure != nil && err == nil {
			err = fmt.Errorf("fencedlock: the claim may have stayed on the connection: commit after Check, not in its work: %w", failure)
		}
	}()
	claims, checked := holds.Claims(), holds.Filter(func(h *hold.Hold) bool { return h.IsChecked })
	savepoint := fmt.Sprint("savepoint fencedlock_", checks.Add(1))
	if len(checked) == 0 {
		err = run(setClaims(claims))
	} else if err = requireFreshClaims(checked, savepoint, run); err == nil {
		err = run(enter(claims))
	}
	isAccepted := err == nil
	if isAccepted {
		err = work()
	}
	if err == nil && len(checked) > 0 {
		err = requireSameTransaction(savepoint, run)
	}
	if refusal := refusalIn(err); refusal != nil {
		// The server has already rolled back after the only error that this explains.
		refusal = explain(refusal, claims, run, false)
		abort(run)
		return refusal
	}
	if !isAccepted {
		abort(run)
	}
	return err
}

const (
	// freshClaims are older than every snapshot that the session has or will have.
	freshClaims = "cast(@fencedlock_fresh_claim as binary)"
	isFresh     = "locate(concat(x'0a', %s, x'0a'), concat(x'0a', " + freshClaims + ", x'0a')) > 0"
	// A savepoint raises this number only if its transaction has used a table.
	savepoints = "(select variable_value + 0 from /*M! information_schema.session_status */ /*!80000 performance_schema.session_status */" +
		" where variable_name = 'Handler_savepoint')"
	setSavepoints   = "set @fencedlock_savepoints = "
	countSavepoints = setSavepoints + "if(left(/*M! @@session.tx_isolation */ /*!80000 @@session.transaction_isolation */, 4) = 'READ' or %s," +
		" null, coalesce(" + savepoints + ", -1))"
	// The second row fails the statement.
	markFreshOrFail = "set @fencedlock_fresh_claim = (select if(@fencedlock_savepoints is null, " + freshClaims +
		", substring_index(concat_ws(x'0a', %s, " + freshClaims + "), x'0a', 256))" +
		" union all select null from dual where @fencedlock_savepoints is not null and not (@fencedlock_savepoints <=> " + savepoints + "))"
)

// requireFreshClaims sets the savepoint, and fails if the snapshot may be older than a take. fencedlock.enter cannot tell, and run returns
// no result, so the server must answer with an error.
func requireFreshClaims(checked hold.Set, savepoint string, run func(string) error) error {
	var areFresh []string
	for _, h := range checked {
		areFresh = append(areFresh, fmt.Sprintf(isFresh, literal(h.Claim)))
	}
	if err := run(fmt.Sprintf(countSavepoints, strings.Join(areFresh, " and "))); err != nil {
		return err
	}
	if err := run(savepoint); err != nil {
		return err
	}
	err := run(fmt.Sprintf(markFreshOrFail, literal(checked.Claims())))
	if hasNumber(err, errTooManyRows) {
		return fmt.Errorf("%w: it has used a table before Check, so its snapshot may be older than the take", fencedlock.ErrStaleSnapshot)
	}
	return err
}

// requireSameTransaction releases the savepoint, which ends with the transaction like the lock of fencedlock.enter.
func requireSameTransaction(savepoint string, run func(string) error) error {
	err := run("release " + savepoint)
	if hasNumber(err, errNoSavepoint) {
		return transaction.EndedEarly(err)
	}
	return err
}

// abort does what an error does in PostgreSQL: neither earlier nor later writes can commit. It fails only with the connection or the transaction.
func abort(run func(string) error) {
	if run("rollback") == nil {
		_ = run("start transaction read only")
	}
}
