package fencedlock

import (
	"context"
	_ "embed"
	"encoding/hex"
	"strings"

	"fencedlock.dev/clients/go/internal/guard"
)

//go:embed guard.sql
var guardTemplate string

// GuardSQL returns the one statement that Install runs, for a tool such as goose or golang-migrate. Run it without parameters, inside or outside
// a transaction. Reversing that migration should do nothing, which keeps the epochs.
func GuardSQL(name, workerRole string) string {
	return strings.NewReplacer("@lock@", hex.EncodeToString([]byte(name)), "@worker_role@", hex.EncodeToString([]byte(workerRole))).Replace(guardTemplate)
}

// Install installs or upgrades the guard of the lock name (namespace/name) in PostgreSQL, with checked transactions. The pool's role may then
// take its keys, and so may workerRole unless that is "".
//
// Concurrent and repeated calls are safe. It never downgrades a guard, and leaves one of the operator alone. It fails on MySQL, and does nothing
// on SQLite.
func (f *Fences) Install(ctx context.Context, name, workerRole string) error {
	_, err := f.ask(ctx, guard.Install, name, GuardSQL(name, workerRole))
	return err
}
