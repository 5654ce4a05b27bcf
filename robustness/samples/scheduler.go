package main

import (
	"context"
	"log"
	"time"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
)

// scheduler is one candidate of an election, and writes a plan while it leads. It checks nothing, so run it as a service:
//
//	quoin-lab exec --for 3m --instances 2 -- samples -for 0 scheduler
//
// The bug: once it is elected, it never looks at its lease again. The correction stops with the session, and fences each write.
func scheduler() {
	for c := connect(); ; time.Sleep(pace) {
		if err := schedule(c.Client); err != nil {
			log.Print(err)
			c.failOver()
		}
	}
}

func schedule(c *client.Client) error {
	const ttlSeconds = 5
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	lease, err := c.Grant(ctx, ttlSeconds)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(c, concurrency.WithLease(lease.ID))
	if err != nil {
		return err
	}
	defer session.Orphan()
	election := concurrency.NewElection(session, "scheduler/election")
	if err := election.Campaign(session.Ctx(), ""); err != nil {
		return err
	}
	var fence []client.Cmp
	if *fixed {
		fence = append(fence, client.Compare(client.CreateRevision(election.Key()), "=", election.Rev()))
	}
	for ; !*fixed || session.Ctx().Err() == nil; time.Sleep(pace) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		if _, err := c.Txn(ctx).If(fence...).Then(client.OpPut("scheduler/plan", time.Now().String())).Commit(); err != nil {
			log.Print(err)
		}
		cancel()
	}
	return concurrency.ErrSessionExpired
}
