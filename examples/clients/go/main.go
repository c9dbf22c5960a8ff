// Command worker wins client-go's leader election, and writes to PostgreSQL under the grant of its Lease.
//
//	NAMESPACE=default LOCK=report-writer DATABASE_URL=postgresql://… go run .
//
// It exits with 3 when it has lost the lock. Run it under a supervisor that restarts it.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	fencedlock "fencedlock.dev/clients/go"
	"fencedlock.dev/clients/go/fencedpgx"
	"fencedlock.dev/clients/go/lease"
)

func main() {
	namespace, lock := os.Getenv("NAMESPACE"), os.Getenv("LOCK")
	// <pod>_<random>: the operator finds the pod, and no two processes share an identity.
	host, _ := os.Hostname()
	identity := host + "_" + rand.Text()
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		log.Fatal(err)
	}
	pool, err := pgxpool.New(context.Background(), os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	db := fencedpgx.Wrap(pool)

	lead := func(ctx context.Context) {
		holder := lease.Holder{Client: dynamic.NewForConfigOrDie(config), Lock: namespace + "/" + lock, Identity: identity}
		err := lease.Hold(ctx, holder, func(ctx context.Context, epoch int64) error {
			fmt.Println("working under epoch", epoch)
			for ; ; time.Sleep(time.Second) {
				_, err := db.Exec(ctx, "insert into receipts (item) values ($1)", fmt.Sprint(epoch))
				// After a restart of the database, the owner gets 40001 until the operator has readmitted it.
				if server := new(pgconn.PgError); errors.As(err, &server) && server.Code == "40001" {
					fmt.Println("will retry:", err)
				} else if err != nil {
					return err
				}
			}
		})
		log.Print(err)
		if errors.Is(err, fencedlock.ErrLostOwnership) || ctx.Err() != nil {
			os.Exit(3)
		}
		os.Exit(1)
	}
	leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: namespace, Name: lock},
			Client:     coordination.NewForConfigOrDie(config),
			LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
		},
		LeaseDuration: 15 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks:     leaderelection.LeaderCallbacks{OnStartedLeading: lead, OnStoppedLeading: func() { os.Exit(3) }},
	})
}
