package main

import (
	"context"
	"log"
	"sync/atomic"
	"time"

	"quoin.dev/client"
)

// maxAge is how long config may still serve a setting that has been replaced.
const maxAge = 4 * time.Second

// config serves a setting that it follows with a watch. Its bug, which isolated-member finds: it takes a quiet watch to mean that nothing
// has changed. The corrected variant serves only what a linearizable read has recently confirmed.
func config() {
	var required atomic.Int64 // a revision that was acknowledged at least maxAge ago
	go func() {
		for c := connect(); ; time.Sleep(pace) {
			revision := c.retry(client.OpPut("setting", time.Now().String())).Put().Header.Revision
			time.AfterFunc(maxAge, func() { required.Store(revision) })
		}
	}()
	for c := connect(); ; {
		follow(c, &required)
	}
}

// follow reads and serves the setting, until it has to be read again.
func follow(c *connection, required *atomic.Int64) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	confirmed := time.Now()
	revision := c.retry(client.OpGet("setting")).Get().Header.Revision
	if *fixed {
		time.AfterFunc(maxAge, cancel)
	}
	for watch := c.Watch(ctx, "setting", client.WithRev(revision+1)); ; {
		select {
		case response, open := <-watch:
			if !open {
				return
			}
			for _, e := range response.Events {
				revision = e.Kv.ModRevision
			}
		case <-time.After(pace):
		}
		want := required.Load()
		if *fixed && time.Since(confirmed) >= maxAge {
			return
		}
		if revision < want {
			log.Fatalf("BUG: serving revision %d, which was replaced more than %s ago", revision, maxAge)
		}
		progress <- struct{}{}
	}
}
