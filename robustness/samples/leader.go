package main

import (
	"context"
	"errors"
	"log"
	"sync"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

const ttlSeconds = 4

// leader has two candidates, of which only the elected one may use a resource. Its bug, which lost-lease finds: a leader steps down only
// when the cluster reports that its lease has expired. The corrected variant also does so when it has not renewed the lease for a TTL.
//
// The clock suffices here, because the check and the action share a lock. A resource in another process must reject old terms itself.
func leader() {
	r := new(resource)
	for _, name := range []string{"a", "b"} {
		go func() {
			for c := connect(); ; time.Sleep(pace) {
				if c.retry(client.OpGet("leader")).Get().Count == 0 {
					campaign(c, name, r)
				}
			}
		}()
	}
}

// campaign tries to become the leader, and then acts until it has to step down.
func campaign(c *connection, name string, r *resource) {
	var lease *client.LeaseGrantResponse
	var election *client.TxnResponse
	renewed := time.Now()
	err := c.try(func(ctx context.Context) (err error) {
		if lease, err = c.Grant(ctx, ttlSeconds); err != nil {
			return err
		}
		vacant := client.Compare(client.CreateRevision("leader"), "=", 0)
		election, err = c.Txn(ctx).If(vacant).Then(client.OpPut("leader", name, client.WithLease(lease.ID))).Commit()
		return err
	})
	if err != nil || !election.Succeeded {
		return
	}
	log.Printf("%s is the leader", name)
	leads := func() bool {
		return !errors.Is(err, rpctypes.ErrLeaseNotFound) && (!*fixed || time.Since(renewed) < ttlSeconds*time.Second)
	}
	for r.use(name, election.Header.Revision, leads) {
		time.Sleep(pace)
		sent := time.Now()
		if err = c.try(func(ctx context.Context) error { _, err := c.KeepAliveOnce(ctx, lease.ID); return err }); err == nil {
			renewed = sent
		}
	}
	log.Printf("%s steps down", name)
}

// resource detects a leader that acts after its successor.
type resource struct {
	mu   sync.Mutex // guards term
	term int64
}

func (r *resource) use(name string, term int64, leads func() bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !leads() {
		return false
	}
	if term < r.term {
		log.Fatalf("BUG: %s acts as the leader after its successor", name)
	}
	r.term = term
	progress <- struct{}{}
	return true
}
