package fencedmysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"

	"github.com/go-sql-driver/mysql"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/mustchange"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

func enter(claims string) string { return "call fencedlock.enter(" + literal(claims) + ")" }

// withoutConflict precedes enter where the library examines the snapshot itself. MariaDB's snapshot isolation would roll the transaction back,
// even where nothing is enforced.
const withoutConflict = "/*M!110402 set statement innodb_snapshot_isolation = 0 for */ "

// claimChecked makes query run in a transaction that holds the keys of its claims. In autocommit mode it opens one, which its result ends.
func (s *session) claimChecked(ctx context.Context, holds hold.Set, query string, inTransaction bool) (sqldriver.Finish, error) {
	effects, err := effectsOf(query)
	if err != nil {
		if err := mustchange.Report(ctx, err, holds.IsEnforced(ctx)); err != nil {
			return nil, err
		}
		s.followTableLocks(holds, query)
	}
	if err != nil || s.hasLockedTables(ctx, holds) {
		s.open.entered = ""
		return s.claimForTriggers(ctx, holds, query, inTransaction)
	}
	if effects.callsProcedure && !hold.AllowsProcedures(ctx) {
		if err := mustchange.Report(ctx, errProcedure, holds.IsEnforced(ctx)); err != nil {
			return nil, err
		}
	}

	var own driver.Tx
	switch {
	case !effects.usesTables:
	case inTransaction:
		err = s.enterOpenTransaction(ctx, holds)
	default:
		own, err = s.enterOwnTransaction(ctx, holds)
	}
	if err == nil && effects.mayCommit {
		if err = s.exec(ctx, callSavepoint); err != nil && own != nil {
			_ = s.Rollback(own)
		}
	}
	if err != nil {
		return nil, err
	}
	return func(err error) error {
		if err == nil && effects.mayCommit {
			err = s.checkAfterCall(ctx, holds)
		}
		// After a deadlock, for example, the server has rolled back and is in autocommit mode.
		mayHaveEnded := effects.mayCommit || err != nil && err != driver.ErrSkip
		if inTransaction && (mayHaveEnded || effects.rollsBack) {
			s.open.entered, s.open.isIntact = "", s.open.isIntact && !mayHaveEnded
		}
		s.isAutocommit = s.isAutocommit && !effects.mayCommit
		err = s.abortIfRefused(ctx, err, inTransaction)
		if own == nil {
			return err
		}
		if err != nil {
			// It fails only with the connection.
			_ = s.Rollback(own)
			return err
		}
		return s.Commit(ctx, own, nil)
	}, nil
}

var tableLocking = regexp.MustCompile(`(?i)\b(un)?lock\s+tables?\b`)

func (s *session) followTableLocks(holds hold.Set, query string) {
	switch match := tableLocking.FindStringSubmatch(query); {
	case match == nil:
	case match[1] == "":
		s.tablesLockedUnder = holds.Claims()
	default:
		s.tablesLockedUnder = ""
	}
}

// hasLockedTables reports whether the statements pass unchecked. After LOCK TABLES, enter would fail, and a transaction would release the tables.
func (s *session) hasLockedTables(ctx context.Context, holds hold.Set) bool {
	return s.tablesLockedUnder == holds.Claims() && !holds.IsEnforced(ctx)
}

var errProcedure = errors.New(mustchange.Prefix + "this CALL statement cannot be checked, because its procedure may commit: " +
	"run it with a context outside the hold, or use fencedlock.AllowProcedures if it never commits")

// callSavepoint precedes a procedure, and ends with the transaction.
const callSavepoint = "savepoint fencedlock_call"

// The procedure's work is committed, so an error could make the application repeat it.
var warnOfProcedure = sync.OnceFunc(func() {
	slog.Warn("fencedlock: a procedure has ended the transaction that checked its hold, so only triggers can fence its later writes: " +
		"remove COMMIT, START TRANSACTION and DDL from it")
})

// checkAfterCall checks the claims again if a procedure has ended the transaction. No take has preceded its writes if they are still current.
func (s *session) checkAfterCall(ctx context.Context, holds hold.Set) error {
	if err := s.exec(ctx, "release "+callSavepoint); !hasNumber(err, errNoSavepoint) {
		return err
	}
	warnOfProcedure()
	return s.enter(ctx, holds, s.callEnter)
}

func (s *session) enterOwnTransaction(ctx context.Context, holds hold.Set) (_ driver.Tx, err error) {
	// Beginning a transaction would commit one that is open.
	if !s.isAutocommit {
		if s.isAutocommit, err = s.askIfAutocommit(ctx); err != nil {
			return nil, err
		}
	}
	if !s.isAutocommit {
		return nil, errors.New("fencedlock: a hold cannot check a transaction that SQL text or autocommit=0 has begun: use the driver's transaction API")
	}
	own := ownTransaction{s}
	if err := s.enter(ctx, holds, s.beginChecked); err != nil {
		_ = s.Rollback(own)
		if refusal := refusalIn(err); refusal != nil {
			return nil, refusal
		}
		return nil, err
	}
	return own, nil
}

// ownTransaction is that of one statement in autocommit mode. It ends even after a cancellation.
type ownTransaction struct{ session *session }

func (t ownTransaction) Commit() error { return t.end("commit") }

func (t ownTransaction) Rollback() error { return t.end("rollback") }

func (t ownTransaction) end(statement string) error {
	err := t.session.exec(context.Background(), statement+withoutChain)
	// After this error, database/sql would repeat the application's statement.
	if errors.Is(err, driver.ErrBadConn) {
		return mysql.ErrInvalidConn
	}
	return err
}

func (s *session) enterOpenTransaction(ctx context.Context, holds hold.Set) error {
	if claims := holds.Claims(); s.open.entered == claims && s.isKnown && s.variable == claims {
		return nil
	}
	s.open.entered = ""
	err := s.reopen(ctx)
	if err == nil {
		err = s.requireNewerSnapshot(ctx, holds)
	}
	if err == nil {
		err = s.enter(ctx, holds, s.callEnter)
	}
	s.open.isIntact = err == nil
	return s.abortIfRefused(ctx, err, true)
}

// reopen begins a transaction if the server has ended the application's. Otherwise each later statement would commit after its check had ended.
func (s *session) reopen(ctx context.Context) error {
	if s.open.isIntact {
		return nil
	}
	hasEnded, err := s.askIfAutocommit(ctx)
	if !hasEnded {
		return err
	}
	s.open.snapshot = 0
	return s.exec(ctx, "start transaction")
}

// requireAutocommit changes nothing. It fails with errWrongValue, or in MySQL with errInTransaction, unless the next statement would commit.
// The wrong value is a number, because the server may take NULL for 0.
const requireAutocommit = "set sql_notes = if(@@autocommit /*M! and not @@in_transaction */, @@sql_notes, 2)" +
	" /*!80000 , session_track_gtids = @@session.session_track_gtids */"

// askIfAutocommit stands for the server's status flags, which the driver does not show.
func (s *session) askIfAutocommit(ctx context.Context) (bool, error) {
	err := s.exec(ctx, requireAutocommit)
	if hasNumber(err, errWrongValue, errInTransaction) {
		return false, nil
	}
	return err == nil, err
}

var warnUnguarded = sync.OnceFunc(func() {
	slog.Warn("fencedlock: a hold uses a MySQL server that has no guard, or a user without EXECUTE on fencedlock.*. Those statements are not fenced")
})

// enter has the guard check the claims with call, which is callEnter or beginChecked.
func (s *session) enter(ctx context.Context, holds hold.Set, call func(ctx context.Context, claims string) error) error {
	claims := holds.Claims()
	// The guard may have triggers too. The mark stays true for the connection's later transactions.
	if s.open.snapshot == 0 && s.markedChecked != claims {
		if err := s.exec(ctx, "set @fencedlock_fresh_claim = "+literal(claims)); err != nil {
			return err
		}
		s.markedChecked, s.isPinned = claims, true
	}
	if err := s.pin(ctx); err != nil {
		return err
	}
	err := call(ctx, claims)
	if lacksRoutine(err) && !slices.ContainsFunc(holds, s.calls.needsGuard) {
		warnUnguarded()
		err = s.exec(ctx, setClaims(claims))
	} else {
		holds.MarkUsed()
	}
	s.variable, s.isKnown, s.isMarked = claims, err == nil, false
	if err == nil {
		s.open.entered = claims
	}
	return err
}

func (s *session) callEnter(ctx context.Context, claims string) error {
	return s.exec(ctx, withoutConflict+enter(claims))
}

// beginChecked begins a transaction and enters in one round trip. If the server has no guard, it begins one too, and returns the error of enter.
func (s *session) beginChecked(ctx context.Context, claims string) error {
	missing := s.exec(ctx, withoutConflict+"call fencedlock.begin_checked("+literal(claims)+")")
	if !lacksRoutine(missing) {
		return missing
	}

	if err := s.exec(ctx, "start transaction"); err != nil {
		return err
	}
	if err := s.callEnter(ctx, claims); err != nil {
		return err
	}
	// Wrapping the server's error would make it look like that of a server without a guard.
	return fmt.Errorf("fencedlock: the guard is outdated: upgrade the operator, or repeat `fencedlock guard install-for-tests`. "+
		"The database user needs EXECUTE on fencedlock.*: %v", missing)
}

// pin precedes enter, in which a multiplexing proxy does not see the claim being set. After a SET, it lends the server connection to no other client.
func (s *session) pin(ctx context.Context) error {
	if s.isPinned {
		return nil
	}
	err := s.exec(ctx, setClaims(""))
	s.isKnown, s.isPinned = false, err == nil
	return err
}
