package main

import (
	"context"
	"log"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
)

// runSession keeps a key registered.
func runSession() {
	forever("registration", withSession(func(s *concurrency.Session) error {
		if err := send(s.Client(), client.OpPut("services/"+address, address, client.WithLease(s.Lease()))); err != nil {
			return err
		}
		log.Printf("registered with lease %x", s.Lease())
		<-s.Done()
		return concurrency.ErrSessionExpired
	}))
}

// withSession returns a task that runs work in a new session.
func withSession(work func(*concurrency.Session) error) func(*client.Client) error {
	return func(c *client.Client) error {
		// NewSession would grant the lease without a timeout.
		ctx, cancel := context.WithTimeout(c.Ctx(), requestTimeout)
		defer cancel()
		lease, err := c.Grant(ctx, ttlSeconds)
		if err != nil {
			return err
		}
		s, err := concurrency.NewSession(c, concurrency.WithLease(lease.ID), concurrency.WithTTL(ttlSeconds))
		if err != nil {
			return err
		}
		defer s.Close()
		return work(s)
	}
}
