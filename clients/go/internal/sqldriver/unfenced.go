package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"reflect"
	"regexp"

	fencedlock "fencedlock.dev/clients/go"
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
	query := func(_ context.Context, statement string, _ ...any) (string, error) {
		if statement != postgres.MaySkipFence {
			return "", fmt.Errorf("fencedlock: %s cannot be fenced: use PostgreSQL, MySQL or MariaDB. %s", name, postgres.OffHint)
		}
		return postgres.True, nil
	}
	check := func(_ string, _ func(string) error, work func() error) error { return work() }
	return OpenDB(inner, func(Conn) Session { return unfenced{} }).Pool, fencedlock.NewWithChecker(query, check)
}

// unfenced passes statements on unchanged.
type unfenced struct{}

func (unfenced) Claim(context.Context, hold.Set, string, bool) (Finish, error) { return nil, nil }

func (unfenced) Commit(_ context.Context, tx driver.Tx, _ hold.Set) error { return tx.Commit() }

func (unfenced) Rollback(tx driver.Tx) error { return tx.Rollback() }

func (unfenced) IsRead(query string) bool { return postgres.IsRead(query) }

func (unfenced) Begin(driver.TxOptions) {}

func (unfenced) PrepareFailed() {}

func (unfenced) Reset() {}
