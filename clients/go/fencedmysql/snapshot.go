package fencedmysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"regexp"
	"slices"
	"strings"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/mustchange"
)

// requireNewerSnapshot fails if the open transaction may read from a snapshot that is older than a take. fencedlock.enter cannot tell.
func (s *session) requireNewerSnapshot(ctx context.Context, holds hold.Set) error {
	// WithClaim can add the same claim again.
	earlier := holds.Filter(func(h *hold.Hold) bool { return h.Began < s.open.snapshot })
	isLater := func(h *hold.Hold) bool {
		return h.IsChecked && !slices.ContainsFunc(earlier, func(other *hold.Hold) bool { return other.Claim == h.Claim })
	}
	if s.open.snapshot == 0 || !slices.ContainsFunc(holds, isLater) {
		return nil
	}
	if keeps, err := s.keepsSnapshot(ctx); !keeps {
		return err
	}
	return mustchange.Report(ctx, errOlderSnapshot, holds.IsEnforced(ctx))
}

var errOlderSnapshot = fmt.Errorf("%w: its snapshot is older than the take", fencedlock.ErrStaleSnapshot)

// keepsSnapshot reports whether the open transaction's isolation level does.
func (s *session) keepsSnapshot(ctx context.Context) (_ bool, err error) {
	if s.open.isolation == sql.LevelDefault {
		if s.open.isolation, err = s.askIsolation(ctx); err != nil {
			return false, err
		}
	}
	return s.open.isolation > sql.LevelReadCommitted, nil
}

var (
	setsIsolation     = regexp.MustCompile(`(?is)^\s*set\b.*isolation`)
	setsNextIsolation = regexp.MustCompile(`(?i)^\s*set\s+(transaction\b|@@\w+_isolation)`)
	withoutSnapshots  = regexp.MustCompile(`(?i)read[\s-]+(un)?committed`)
)

// followIsolation notices the statements after which the session's variable no longer shows the transaction's level, and assumes the worst.
func (s *session) followIsolation(query string, inTransaction bool) {
	if s.open.isolation != sql.LevelDefault || !setsIsolation.MatchString(query) || strings.HasPrefix(query, setSavepoints) {
		return
	}
	if inTransaction || setsNextIsolation.MatchString(query) && !withoutSnapshots.MatchString(query) {
		s.open.isolation = sql.LevelRepeatableRead
	}
}

// askIsolation returns READ COMMITTED for a level without a lasting snapshot, and otherwise REPEATABLE READ.
func (s *session) askIsolation(ctx context.Context) (sql.IsolationLevel, error) {
	// The variable's name depends on the server's version.
	rows, err := s.conn.QueryContext(ctx, "show session variables where variable_name in ('transaction_isolation', 'tx_isolation')", nil)
	if err != nil {
		return sql.LevelDefault, err
	}
	defer rows.Close()
	row := make([]driver.Value, 2)
	if err := rows.Next(row); err != nil {
		return sql.LevelDefault, err
	}
	if withoutSnapshots.MatchString(fmt.Sprintf("%s", row[1])) {
		return sql.LevelReadCommitted, nil
	}
	return sql.LevelRepeatableRead, nil
}
