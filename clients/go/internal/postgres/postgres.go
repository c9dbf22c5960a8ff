// Package postgres has everything that is specific to PostgreSQL: statements, SQLSTATEs, and the statements that cannot carry a claim.
package postgres

import (
	"errors"
	"fmt"
	"strings"

	"fencedlock.dev/clients/go/internal/mustchange"
)

// The calls of the worker protocol. Each returns one text.
const (
	Ticket      = "select fencedlock.ticket($1)::text"
	TakeChecked = "select fencedlock.take_checked($1, $2::text::bigint, $3)"
	ExtendKey   = "select fencedlock.extend_key($1, $2)::text"
	Floor       = "select fencedlock.floor($1)::text"
	Take        = "select fencedlock.take($1, $2::text::bigint, $3, $4)"
)

// ClaimState returns "optional", "required", "lost" or "unknown". A guard that does not know the setting extends the key instead, and refuses a lost claim.
const ClaimState = `with asked as (select set_config('fencedlock.claim_state', 'unknown', true)), answered as (select fencedlock.extend_key($1, $2) from asked)
select current_setting('fencedlock.claim_state') from answered`

// MaySkipFence returns True if the lock has no guard that enforces. It needs no privilege, and an opened guard counts as enforcing for a role
// that may not read its state.
const MaySkipFence = `select (select count(*) = 0 from pg_catalog.pg_proc g
  join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
  join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
  left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
 where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
   and strpos(g.prosrc || j.prosrc, quote_literal($1::text || '=')) > 0
   and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
   and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1)::text`

// True is the text of that value.
const True = "true"

// OffHint ends the errors for a database that has no guard.
const OffHint = "For tests and development, set FENCEDLOCK_FENCING=off"

// SQLSTATEs.
const (
	NotOwner          = "FL002"
	FenceMoved        = "FL004"
	NoSchema          = "3F000"
	NoFunction        = "42883"
	NoTransaction     = "25P01"
	FailedTransaction = "25P02"
	NotSupported      = "0A000"
)

// Package fencedlock exports these.
var (
	ErrLostOwnership = errors.New("fencedlock: ownership of the lock was lost")
	ErrStaleSnapshot = error(staleSnapshot{})
)

// staleSnapshot matches ErrLostOwnership, but does not have its text, because no lock was lost.
type staleSnapshot struct{}

func (staleSnapshot) Error() string {
	return mustchange.Prefix + "the transaction began before its hold: begin the transaction inside the hold, or use READ COMMITTED"
}

func (staleSnapshot) Unwrap() error { return ErrLostOwnership }

// State returns the SQLSTATE of err, or "".
func State(err error) string {
	var server interface{ SQLState() string }
	if errors.As(err, &server) {
		return server.SQLState()
	}
	// The errors of Bun and go-pg have the fields of the wire protocol.
	var fields interface{ Field(byte) string }
	if errors.As(err, &fields) {
		return fields.Field('C')
	}
	return ""
}

// Classify marks a guard's refusal as ErrLostOwnership or ErrStaleSnapshot, and returns any other error unchanged.
func Classify(err error) error {
	if State(err) != NotOwner || errors.Is(err, ErrLostOwnership) {
		return err
	}
	// Only the message tells this refusal from the others with its SQLSTATE.
	if strings.Contains(err.Error(), "snapshot is older") {
		return fmt.Errorf("%w: %w", ErrStaleSnapshot, err)
	}
	return fmt.Errorf("%w: %w", ErrLostOwnership, err)
}
