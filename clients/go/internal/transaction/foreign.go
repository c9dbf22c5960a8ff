package transaction

import "fmt"

// EndedEarly explains the error of a statement that needed the transaction after the work.
func EndedEarly(err error) error {
	return fmt.Errorf("fencedlock: the transaction ended inside Check, so its later statements were not fenced: "+
		"commit after Check. On MySQL, also remove DDL and LOCK TABLES from the work, and let a deadlock's error leave it: %w", err)
}

// RequireOpen fails unless run sends its statements to one open transaction. Elsewhere a claim would protect nothing, or stay on a connection.
func RequireOpen(run func(string) error) error {
	// In autocommit mode, PostgreSQL rejects the first statement, and MySQL the second.
	for _, statement := range []string{"savepoint fencedlock_check", "release savepoint fencedlock_check"} {
		if err := run(statement); err != nil {
			return fmt.Errorf("fencedlock: Check needs a function that runs its statement in an open transaction: %w", err)
		}
	}
	return nil
}
