package main

import (
	"context"
	"log"
	"time"

	"quoin.dev/client/concurrency"
)

// runElection runs two candidates, an observer, and two workers that take turns at a lock.
func runElection() {
	for _, name := range []string{"a", "b"} {
		go forever("candidate "+name, withSession(func(s *concurrency.Session) error { return lead(s, name) }))
		go forever("worker "+name, withSession(takeTurns))
	}
	forever("observer", withSession(observe))
}

func lead(s *concurrency.Session, name string) error {
	if err := concurrency.NewElection(s, "election").Campaign(s.Ctx(), name); err != nil {
		return err
	}
	log.Printf("%s is the leader", name)
	<-s.Done()
	return concurrency.ErrSessionExpired
}

func observe(s *concurrency.Session) error {
	for leader := range concurrency.NewElection(s, "election").Observe(s.Ctx()) {
		log.Printf("observed the leader %s", leader.Kvs[0].Value)
	}
	return s.Ctx().Err()
}

func takeTurns(s *concurrency.Session) error {
	for mutex := concurrency.NewMutex(s, "lock"); ; {
		if err := mutex.Lock(s.Ctx()); err != nil {
			return err
		}
		time.Sleep(pace)
		ctx, cancel := context.WithTimeout(s.Ctx(), requestTimeout)
		err := mutex.Unlock(ctx)
		cancel()
		if err != nil {
			return err
		}
	}
}
