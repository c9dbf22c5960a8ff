// Package postgres has everything that is specific to PostgreSQL: statements, SQLSTATEs, and the statements that cannot carry a claim.
package postgres

import (
	"errors"
	"fmt"
	"strings"

	"fencedlock.dev/clients/go/internal/mustchange"
)

// SQLSTATEs.
const (
	NotOwner          = "FL002"
	FenceMoved        = "FL004"
	NoSchema          = "3F000"
	NoFunction        = "42883"
	NoTransaction     = "25P01"
	FailedTransaction = "25P02"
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

// IsMissing reports whether err is that of a call of a function that does not exist.
func IsMissing(err error) bool { return State(err) == NoFunction || State(err) == NoSchema }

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
