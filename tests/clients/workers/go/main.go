// Command worker runs the commands of tests/clients/README.md with the Go library.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedredsync"
	"fencedlock.dev/clients/go/fencedtest"
)

var (
	redisPools  []redsyncredis.Pool
	errRollback = errors.New("rollback")
	openers     = map[string]func(url, size string) (database, *fencedlock.Fences, func(), error){
		"pgx": openPgx, "sql": openSQL, "sql-pq": openPq, "sql-mysql": openMySQL,
	}
)

func main() {
	for port := range strings.SplitSeq(os.Getenv("REDIS_PORTS"), ",") {
		redisPools = append(redisPools, goredis.NewPool(redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port})))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	for {
		connection, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go serve(connection)
	}
}

type opened struct {
	pool   database
	fences *fencedlock.Fences
}

var lastOpened atomic.Pointer[opened]

type session struct {
	opened
	input    *bufio.Scanner
	output   io.Writer
	prepared func(context.Context) error
	spawned  func() error
	test     fakeTest
}

// fakeTest stands for the test that calls package fencedtest.
type fakeTest struct {
	cleanUp func()
	failure error
}

func (t *fakeTest) Cleanup(f func()) { t.cleanUp = f }

func (t *fakeTest) Errorf(format string, args ...any) { t.failure = fmt.Errorf(format, args...) }

func (t *fakeTest) end() error {
	defer func() { *t = fakeTest{} }()
	if t.cleanUp != nil {
		t.cleanUp()
	}
	return t.failure
}

func serve(connection net.Conn) {
	defer connection.Close()
	s := session{input: bufio.NewScanner(connection), output: connection}
	s.input.Scan()
	words := strings.Split(s.input.Text(), "\t")
	defer s.test.end()
	if words[0] == "attach" {
		s.opened = *lastOpened.Load()
		_ = s.block(context.Background(), s.pool, "")
		return
	}
	access := strings.TrimSuffix(words[1], "-oldest")
	pool, fences, closePool, err := openers[access](urlOf(access, words[2], words[3], words[5]), words[4])
	if err != nil {
		log.Fatal(err)
	}
	defer closePool()
	if len(words) > 6 {
		_, direct, closeDirect, err := openers[access](urlOf(access, words[6], words[3], "direct"), words[4])
		if err != nil {
			log.Fatal(err)
		}
		defer closeDirect()
		fences = fences.WithTakesOn(direct)
	}

	s.opened = opened{pool, fences}
	lastOpened.Store(&opened{pool, fences})
	_ = s.block(context.Background(), pool, "")
}

func urlOf(access, port, database, route string) string {
	if access == "sql-mysql" {
		return fmt.Sprintf("%s@tcp(127.0.0.1:%s)/%[1]s?multiStatements=true", database, port)
	}
	url := fmt.Sprintf("postgresql://shop:shop@127.0.0.1:%s/%s?sslmode=disable", port, database)
	if route == "pgbouncer" && access == "sql-pq" {
		return url + "&binary_parameters=yes"
	}
	if route == "pgbouncer" {
		return url + "&default_query_exec_mode=exec"
	}
	return url
}

func randomText() string {
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		log.Fatal(err)
	}
	return hex.EncodeToString(random[:])
}

// block serves commands until one ends the innermost hold or transaction.
func (s *session) block(ctx context.Context, db database, greeting string) error {
	fmt.Fprintf(s.output, "ok\t%s\n", greeting)
	for s.input.Scan() {
		words := strings.Split(s.input.Text(), "\t")
		switch words[0] {
		case "end", "commit":
			return nil
		case "rollback":
			return errRollback
		case "fail":
			_, err := db.do(ctx, []string{"exec", words[1]})
			return err
		}
		value, err := s.command(ctx, db, words)
		outcome := "error"
		switch {
		case err == nil || err == errRollback:
			outcome, err = "ok", errors.New(value)
		case errors.Is(err, fencedlock.ErrLostOwnership):
			outcome = "lost"
			if errors.Is(err, fencedlock.ErrStaleSnapshot) {
				outcome = "stale-snapshot"
			}
		case errors.Is(err, fencedlock.ErrNotAcquired):
			outcome = "busy"
		case errors.Is(err, fencedlock.ErrInvalidClaim):
			outcome = "invalid-claim"
		}
		fmt.Fprintf(s.output, "%s\t%s\n", outcome, strings.ReplaceAll(err.Error(), "\n", " "))
	}
	return io.EOF
}

func (s *session) command(ctx context.Context, db database, words []string) (_ string, err error) {
	write := func(ctx context.Context) error {
		_, err := s.pool.do(ctx, []string{"exec", words[len(words)-1]})
		return err
	}
	switch words[0] {
	case "hold", "hold-procedures":
		if words[0] == "hold-procedures" {
			ctx = fencedlock.AllowProcedures(ctx)
		}
		return "", s.hold(ctx, words[1], words[2], words[3], func(ctx context.Context) error {
			claims := fencedlock.Claims(ctx)
			if words[1] != "several" {
				claims = claims[strings.LastIndex(claims, "\n")+1:]
			}
			return s.block(ctx, db, strings.ReplaceAll(claims, "\n", " "))
		})
	case "claim":
		text, _ := hex.DecodeString(words[1])
		claimed := fencedlock.WithClaim(ctx, string(text))
		if err := context.Cause(claimed); err != nil {
			return "", err
		}
		return "", s.block(claimed, db, "")
	case "revoke":
		return "", s.fences.Revoke(ctx, words[1], words[2])
	case "install":
		return "", s.fences.Install(ctx, words[1], strings.Join(words[2:], ""))
	case "forwarded":
		text, _ := hex.DecodeString(strings.Join(words[3:], ""))
		receive := fencedlock.Forwarded
		if words[2] == "triggers" {
			receive = fencedlock.ForwardedToTriggers
		}
		received, err := receive(ctx, words[1], string(text))
		if err != nil {
			return "", context.Cause(received)
		}
		return "", s.block(received, db, "")
	case "exec-hex":
		text, _ := hex.DecodeString(words[1])
		return db.do(ctx, []string{"exec", string(text)})
	case "lose":
		if words[2] == "*" {
			fencedtest.LoseOwnership(&s.test, words[1])
		} else {
			fencedtest.LoseOwnershipOfKey(&s.test, words[1], words[2])
		}
		return "", nil
	case "lose-end":
		return "", s.test.end()
	case "set-fencing":
		s.fences = s.fences.WithFencing(fencedlock.Fencing(words[1]))
		return "", nil
	case "begin":
		return "", db.transaction(ctx, func(tx database) error { return s.block(ctx, tx, "") })
	case "prepare":
		s.prepared, err = db.prepare(ctx, words[1])
		return "", err
	case "run":
		return "", s.prepared(ctx)
	case "other":
		value, err := s.pool.do(context.Background(), []string{"query", words[1]})
		if errors.Is(err, sql.ErrNoRows) {
			return "", nil
		}
		return value, err
	case "exec-without-context":
		return db.do(context.Background(), []string{"exec", words[1]})
	case "exec-until-cancelled":
		cancelled, cancel := context.WithCancel(ctx)
		go func() {
			s.input.Scan()
			cancel()
		}()
		return db.do(cancelled, []string{"exec", words[1]})
	case "spawn":
		s.spawned = func() error { return write(ctx) }
		return "", nil
	case "spawn-running":
		results, resume := make(chan error, 1), make(chan struct{})
		go func() {
			_, err := s.pool.do(ctx, []string{"exec", words[1]})
			results <- err
			<-resume
			results <- write(ctx)
		}()
		s.spawned = func() error {
			close(resume)
			return <-results
		}
		return "", <-results
	case "propagate":
		kept := fencedlock.WithClaim(ctx, fencedlock.Claims(ctx))
		s.spawned = func() error { return write(kept) }
		return "", nil
	case "spawn-hold":
		s.spawned = func() error { return s.hold(ctx, words[1], words[2], words[3], write) }
		return "", nil
	case "join":
		result := make(chan error)
		go func() { result <- s.spawned() }()
		return "", <-result
	case "extend":
		return "", fencedlock.Extend(ctx)
	}
	return db.do(ctx, words)
}

func (s *session) hold(ctx context.Context, kind, name, key string, work func(context.Context) error) error {
	ordered := orderedLock{s.pool, fmt.Sprintf("('%s', '%s')::text", key, randomText())}
	pools := redisPools
	switch kind {
	case "ordered":
		return s.fences.HoldOrdered(ctx, name, ordered, work)
	case "remote":
		return s.fences.Hold(ctx, name, key, remoteLock{s}, work)
	case "remote-waiting":
		return s.fences.Hold(ctx, name, key, fencedlock.Waiting(remoteLock{s}), work)
	case "remote-reentrant":
		return s.fences.Hold(ctx, name, key, fencedlock.Reentrant(remoteLock{s}), work)
	case "row":
		return s.fences.Hold(ctx, name, key, rowLock{ordered}, work)
	case "several":
		keys := strings.Split(key, ",")
		mutex := redsync.New(pools[0]).NewMutex(keys[0], redsync.WithTries(1), redsync.WithExpiry(10*time.Minute))
		return s.fences.HoldKeys(ctx, name, keys, fencedredsync.Lock(mutex), work)
	case "redis":
		pools = pools[:1]
	}
	mutex := redsync.New(pools...).NewMutex(key, redsync.WithTries(1), redsync.WithExpiry(10*time.Minute))
	return s.fences.Hold(ctx, name, key, fencedredsync.Lock(mutex), work)
}

// remoteLock asks the test.
type remoteLock struct{ *session }

func (l remoteLock) ask(request string) string {
	fmt.Fprintln(l.output, request)
	l.input.Scan()
	return l.input.Text()
}

func (l remoteLock) Acquire(context.Context) error {
	if l.ask("acquire") != "yes" {
		return fencedlock.ErrNotAcquired
	}
	return nil
}

func (l remoteLock) Release(context.Context) error {
	if l.ask("release") != "ok" {
		return errors.New("the lock has expired")
	}
	return nil
}

type orderedLock struct {
	db        database
	arguments string
}

func (l orderedLock) Acquire(ctx context.Context) (int64, error) {
	token, err := l.db.do(ctx, []string{"query", "select acquire" + l.arguments})
	if err != nil {
		return 0, err
	}
	if token == "0" {
		return 0, fencedlock.ErrNotAcquired
	}
	return strconv.ParseInt(token, 10, 64)
}

func (l orderedLock) Release(ctx context.Context) error {
	_, err := l.db.do(ctx, []string{"query", "select release" + l.arguments})
	return err
}

type rowLock struct{ orderedLock }

func (l rowLock) Acquire(ctx context.Context) error {
	_, err := l.orderedLock.Acquire(ctx)
	return err
}
