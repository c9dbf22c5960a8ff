package fencedmysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"

	"github.com/go-sql-driver/mysql"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/sqldriver"
)

// session makes the claim and a refusal last as long as the transaction. In MySQL the claim outlives it, and a refusal undoes only the statement.
//
// It is below the pool, so the next user of the connection passes here too.
type session struct {
	conn sqldriver.Conn
	// variable is the value of @fencedlock_claim, if isKnown. The driver never reconnects a connection.
	variable string
	isKnown  bool
	// isMarked tells whether variable was also marked as fresh.
	isMarked bool
	// These two describe the open transaction.
	mayHaveSnapshot bool
	refusal         error
}

func (s *session) Claim(ctx context.Context, holds hold.Set, query string, inTransaction bool) (sqldriver.Finish, error) {
	if s.refusal != nil {
		return nil, s.refusal
	}
	claims := holds.Claims()
	if err := s.set(ctx, claims, inTransaction); err != nil {
		return nil, err
	}
	s.mayHaveSnapshot = inTransaction && (s.mayHaveSnapshot || !withoutSnapshot.MatchString(query))
	if claims == "" {
		return nil, nil
	}
	holds.MarkUsed()
	// Fences.Check clears the variable, and may be given one of these transactions.
	s.isKnown = query != setClaims("")
	return func(err error) error {
		refusal := refusalIn(err)
		if refusal == nil {
			return err
		}
		if inTransaction {
			s.refusal = fmt.Errorf("fencedlock: this transaction was refused, and accepts only Rollback: %w", refusal)
		}
		// At once, so that nothing can commit the earlier writes. It fails only with the connection, which rolls back too.
		_, _ = s.conn.ExecContext(context.WithoutCancel(ctx), "rollback", nil)
		return refusal
	}, nil
}

// A claim is fresh if the session has no snapshot that is older. The guard must check any other claim with a read, which starts the snapshot.
const (
	markFresh = ", @fencedlock_fresh_claim = %s"
	// SQL text may have begun a transaction. MariaDB tells whether one is open. In an open one, MySQL rejects the whole statement with
	// errInTransaction because of its last assignment, which changes nothing.
	markFreshIfIdle = ", @fencedlock_fresh_claim = if(false /*M! or not @@in_transaction */ /*!80000 or true */, %s, @fencedlock_fresh_claim)" +
		" /*!80000 , session_track_gtids = @@session.session_track_gtids */"
	errInTransaction = 1766
)

var withoutSnapshot = regexp.MustCompile(`(?i)^\s*(savepoint\s+[^\s;]+|set\s+[^\s(;=]+(\s+[^\s(;=]+)?\s*=\s*[^\s(;]+)[\s;]*$`)

func (s *session) set(ctx context.Context, claims string, inTransaction bool) error {
	mayMark := claims != "" && !s.mayHaveSnapshot
	if s.isKnown && s.variable == claims && (s.isMarked || !mayMark) {
		return nil
	}
	statement, mark := setClaims(claims), ""
	if mayMark && inTransaction {
		mark = fmt.Sprintf(markFresh, literal(claims))
	} else if mayMark {
		mark = fmt.Sprintf(markFreshIfIdle, literal(claims))
	}
	_, err := s.conn.ExecContext(ctx, statement+mark, nil)
	if server := new(mysql.MySQLError); errors.As(err, &server) && server.Number == errInTransaction {
		_, err = s.conn.ExecContext(ctx, statement, nil)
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

// Reset does not rely on the driver to either keep or remove a claim.
func (s *session) Reset() { s.isKnown = s.isKnown && s.variable == "" }

func (s *session) Commit(_ context.Context, tx driver.Tx, _ hold.Set) error {
	if s.refusal != nil {
		refusal := s.refusal
		return errors.Join(refusal, s.Rollback(tx))
	}
	s.mayHaveSnapshot = false
	return tx.Commit()
}

func (s *session) Rollback(tx driver.Tx) error {
	s.refusal, s.mayHaveSnapshot = nil, false
	return tx.Rollback()
}
