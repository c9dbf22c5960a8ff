package fencedmysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/sqldriver"
	"fencedlock.dev/clients/go/internal/transaction"
)

// session makes the claim and a refusal last as long as the transaction. In MySQL the claim outlives it, and a refusal undoes only the statement.
//
// It is below the pool, so the next user of the connection passes here too.
type session struct {
	conn  sqldriver.Conn
	calls *calls
	// variable is the value of @fencedlock_claim, if isKnown. The driver never reconnects a connection.
	variable string
	isKnown  bool
	// isMarked tells whether variable was also marked as fresh.
	isMarked bool
	// markedChecked has the checked claims that were last marked as fresh. The mark only saves a read, so it may be gone.
	markedChecked string
	// isPinned is true once a SET has made a multiplexing proxy keep the server connection for this session.
	isPinned bool
	// isAutocommit is true if no SQL text can have begun a transaction, or switched autocommit off.
	isAutocommit bool
	// tablesLockedUnder has the claims under which LOCK TABLES is in effect. A guard that enforces does not allow that.
	tablesLockedUnder string
	open              openTransaction
}

// openTransaction is the zero value between transactions.
type openTransaction struct {
	isolation sql.IsolationLevel
	// snapshot is the first moment at which the transaction may have had one.
	snapshot hold.Moment
	// entered has the checked claims whose keys it is known to hold.
	entered string
	// isIntact is true if no statement or error can have ended it on the server.
	isIntact bool
	refusal  error
}

var holdCall = regexp.MustCompile(`^call fencedlock\.(ticket|begin_hold|end_hold|claim_state)\([^;]*$`)

func (s *session) Claim(ctx context.Context, statement sqldriver.Statement) (finish sqldriver.Finish, err error) {
	holds, query, inTransaction := statement.Holds, statement.Query, statement.InTransaction
	if s.open.refusal != nil {
		return nil, s.open.refusal
	}
	// The calls of a hold read no claim, and commit themselves.
	if len(holds) == 0 && !inTransaction && holdCall.MatchString(query) {
		return nil, nil
	}
	if err := s.reviewUnfenced(ctx, holds.Unfenced(), query); err != nil {
		return nil, err
	}
	if err := s.calls.confirm(ctx, holds); err != nil {
		return nil, s.abortIfRefused(ctx, err, inTransaction)
	}

	if holds.IsChecked() {
		finish, err = s.claimChecked(ctx, holds, query, inTransaction)
	} else {
		finish, err = s.claimForTriggers(ctx, holds, query, inTransaction)
	}
	if err != nil {
		return nil, err
	}
	s.followIsolation(query, inTransaction)
	if inTransaction && s.open.snapshot == 0 && !withoutSnapshot.MatchString(query) {
		s.open.snapshot = hold.Now()
	}
	// Fences.Check clears the variable, and may be given one of these transactions.
	if finish != nil && query == setClaims("") {
		s.isKnown = false
	}
	return finish, nil
}

func (s *session) claimForTriggers(ctx context.Context, holds hold.Set, query string, inTransaction bool) (sqldriver.Finish, error) {
	// An ordinary statement neither begins a transaction nor switches autocommit off.
	s.isAutocommit = s.isAutocommit && transaction.Abridge(query) != query
	s.open.isIntact = false

	claims := holds.Claims()
	if err := s.set(ctx, claims, inTransaction); err != nil || claims == "" {
		return nil, err
	}
	holds.MarkUsed()
	return func(err error) error { return s.abortIfRefused(ctx, err, inTransaction) }, nil
}

// withoutChain overrides completion_type, which could leave a connection in autocommit mode with an open transaction, or close it.
const withoutChain = " and no chain no release"

func (s *session) abortIfRefused(ctx context.Context, err error, inTransaction bool) error {
	refusal := refusalIn(err)
	if refusal == nil {
		return err
	}
	// At once, so that nothing can commit the earlier writes. It fails only with the connection, which rolls back too.
	_ = s.exec(context.WithoutCancel(ctx), "rollback"+withoutChain)

	refusal = explain(refusal, s.variable, func(statement string) error { return s.exec(ctx, statement) }, true)
	if inTransaction {
		s.open.refusal = fmt.Errorf("fencedlock: this transaction was refused, and accepts only Rollback: %w", refusal)
	}
	return refusal
}

func (s *session) exec(ctx context.Context, statement string) error {
	_, err := s.conn.ExecContext(ctx, statement, nil)
	return err
}

// A claim is fresh if the session has no snapshot that is older. The guard must check any other claim with a read, which starts the snapshot.
const (
	markFresh = ", @fencedlock_fresh_claim = %s"
	// SQL text may have begun a transaction. MariaDB tells whether one is open. In an open one, MySQL rejects the whole statement with
	// errInTransaction because of its last assignment, which changes nothing.
	markFreshIfIdle = ", @fencedlock_fresh_claim = if(false /*M! or not @@in_transaction */ /*!80000 or true */, %s, @fencedlock_fresh_claim)" +
		" /*!80000 , session_track_gtids = @@session.session_track_gtids */"
)

var withoutSnapshot = regexp.MustCompile(`(?i)^\s*(savepoint\s+[^\s;]+|set\s+[^\s(;=]+(\s+[^\s(;=]+)?\s*=\s*[^\s(;]+)[\s;]*$`)

func (s *session) set(ctx context.Context, claims string, inTransaction bool) error {
	mayMark := claims != "" && s.open.snapshot == 0
	if s.isKnown && s.variable == claims && (s.isMarked || !mayMark) {
		return nil
	}
	statement, mark := setClaims(claims), ""
	if mayMark && inTransaction {
		mark = fmt.Sprintf(markFresh, literal(claims))
	} else if mayMark {
		mark = fmt.Sprintf(markFreshIfIdle, literal(claims))
	}
	err := s.exec(ctx, statement+mark)
	if hasNumber(err, errInTransaction) {
		err = s.exec(ctx, statement)
	}
	if mayMark {
		s.markedChecked = ""
	}
	s.variable, s.isKnown, s.isMarked = claims, err == nil, mayMark
	return err
}

func setClaims(claims string) string { return "set @fencedlock_claim = " + literal(claims) }

func literal(claims string) string {
	if claims == "" {
		return "null"
	}
	// Hexadecimal depends on neither the character set nor the SQL mode.
	return fmt.Sprintf("x'%x'", claims)
}

// PrepareFailed allows for a deadlock on a table's metadata, which rolls the transaction back.
func (s *session) PrepareFailed() { s.open.entered, s.open.isIntact = "", false }

// Reset does not rely on the driver to either keep or remove a claim.
func (s *session) Reset() { s.isKnown = s.isKnown && s.variable == "" }

func (s *session) Begin(options driver.TxOptions) {
	if level := sql.IsolationLevel(options.Isolation); level != sql.LevelDefault {
		s.open.isolation = level
	}
	s.open.isIntact = true
}

func (s *session) Commit(ctx context.Context, tx driver.Tx, holds hold.Set) error {
	err := s.open.refusal
	if err == nil && holds.IsChecked() && s.open.entered != holds.Claims() && !s.hasLockedTables(ctx, holds) {
		err = s.enterOpenTransaction(ctx, holds)
	}
	if err != nil {
		return errors.Join(err, s.Rollback(tx))
	}
	s.open = openTransaction{}
	return tx.Commit()
}

func (s *session) Rollback(tx driver.Tx) error {
	s.open = openTransaction{}
	return tx.Rollback()
}
