package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"reflect"
	"regexp"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/postgres"
)

// testDatabase matches the import paths of drivers that have no server. Any other driver could lead to a guard.
var testDatabase = regexp.MustCompile(`sqlite|libsql|duckdb|ramsql|sqlmock`)

// OpenUnfenced opens a database that cannot have a guard, so that its holds work only with fencing off. It returns nil for any other.
func OpenUnfenced(inner driver.Connector) (*sql.DB, *fencedlock.Fences) {
	kind := reflect.TypeOf(inner.Driver())
	if kind == nil {
		return nil, nil
	}
	if kind.Kind() == reflect.Pointer {
		kind = kind.Elem()
	}
	name := testDatabase.FindString(kind.PkgPath())
	if name == "" {
		return nil, nil
	}

	call := func(_ context.Context, request guard.Request) (string, error) {
		if request.Call != guard.MaySkipFence && request.Call != guard.Install {
			return "", fmt.Errorf("fencedlock: %s cannot be fenced: use PostgreSQL, MySQL or MariaDB. %s", name, guard.OffHint)
		}
		return guard.True, nil
	}
	check := func(_ context.Context, _ hold.Set, _ func(string) error, work func() error) error { return work() }
	db := OpenDB(inner, func(Conn) Session { return unfenced{} })
	return db.Pool, fencedlock.New(guard.Database{Call: call, Check: check, IsInUse: db.IsInUse, Locks: new(guard.Locks)})
}

// unfenced passes statements on unchanged.
type unfenced struct{}

func (unfenced) Claim(context.Context, Statement) (Finish, error) { return nil, nil }

func (unfenced) Commit(_ context.Context, tx driver.Tx, _ hold.Set) error { return tx.Commit() }

func (unfenced) Rollback(tx driver.Tx) error { return tx.Rollback() }

func (unfenced) IsRead(query string) bool { return postgres.IsRead(query) }

func (unfenced) Begin(driver.TxOptions) {}

func (unfenced) PrepareFailed() {}

func (unfenced) Reset() {}
