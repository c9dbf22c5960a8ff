package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"time"

	"fencedlock.dev/clients/go/internal/pool"
)

// DB is the application's pool, with the spare connections of its takes.
type DB struct {
	Pool  *sql.DB
	spare *sql.DB
}

// OpenDB is like sql.OpenDB, and calls newSession for each new connection. Closing the pool closes the spare connections too.
func OpenDB(inner driver.Connector, newSession func(Conn) Session) DB {
	// The struct hides the connector's Close, which must be called only once.
	spare := sql.OpenDB(struct{ driver.Connector }{inner})
	spare.SetMaxOpenConns(pool.SpareConnections)
	spare.SetMaxIdleConns(pool.SpareConnections)
	spare.SetConnMaxIdleTime(pool.SpareIdleTime)
	// The application's own limit cannot be read, and may be what moves it to a new primary.
	spare.SetConnMaxLifetime(30 * time.Second)
	return DB{sql.OpenDB(connector{inner, newSession, spare}), spare}
}

// IsInUse reports whether a connection of the pool may be in a transaction.
func (db DB) IsInUse() bool { return db.Pool.Stats().InUse > 0 }

// Borrow calls use with a connection, without waiting for the pool. Like database/sql, it tries another one after driver.ErrBadConn.
func (db DB) Borrow(ctx context.Context, use func(*sql.Conn) error) (err error) {
	// Each failure discards one connection, and after a restart of the server all idle ones fail.
	for attempts := db.Pool.Stats().Idle + pool.SpareConnections + 1; attempts > 0; attempts-- {
		if err = db.borrowOnce(ctx, use); !errors.Is(err, driver.ErrBadConn) {
			break
		}
	}
	return err
}

func (db DB) borrowOnce(ctx context.Context, use func(*sql.Conn) error) (err error) {
	var conn *sql.Conn
	if stats := db.Pool.Stats(); stats.MaxOpenConnections == 0 {
		conn, err = db.Pool.Conn(ctx)
	} else {
		conn, err = pool.Borrow(ctx, stats.InUse >= stats.MaxOpenConnections, db.Pool.Conn, db.spare.Conn, func(late *sql.Conn) { late.Close() })
	}
	if err != nil {
		return err
	}
	defer conn.Close()
	return use(conn)
}

type connector struct {
	driver.Connector
	newSession func(Conn) Session
	spare      *sql.DB
}

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	inner, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return wrap(inner, c.newSession)
}

func (c connector) Close() error {
	// The application does not know the spare connections, so their errors are not its concern.
	_ = c.spare.Close()
	if closer, ok := c.Connector.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}
