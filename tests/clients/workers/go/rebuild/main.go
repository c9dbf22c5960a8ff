// The README's first example, for test_drill.py. The first argument is the report. With the second argument `twin`, it uses the plain lock.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedpgx"
)

type database interface {
	Exec(ctx context.Context, sql string, arguments ...any) (pgconn.CommandTag, error)
	QueryRow(ctx context.Context, sql string, arguments ...any) pgx.Row
}

func main() {
	if err := run(context.Background(), os.Args[1], len(os.Args) > 2); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, id string, isTwin bool) (err error) {
	options, err := redis.ParseURL(os.Getenv("REDIS_URL"))
	if err != nil {
		return err
	}
	mutex := redsync.New(goredis.NewPool(redis.NewClient(options))).NewMutex("report:"+id, redsync.WithExpiry(10*time.Minute))
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()

	if isTwin {
		if err := mutex.Lock(); err != nil {
			return err
		}
		defer mutex.Unlock()
		return rebuild(ctx, pool, id)
	}

	db := fencedpgx.Wrap(pool)
	ctx, release, err := db.Fences().Acquire(ctx, "test/impatient", id, fencedlock.LockFuncs(mutex.Lock, mutex.Unlock))
	if err != nil {
		return err
	}
	defer release(&err)
	return rebuild(ctx, db, id)
}

func rebuild(ctx context.Context, db database, id string) error {
	var isDone bool
	if err := db.QueryRow(ctx, "select exists (select from items where run = $1)", id).Scan(&isDone); err != nil || isDone {
		return err
	}
	_, err := db.Exec(ctx, "insert into items (run) values ($1)", id)
	return err
}
