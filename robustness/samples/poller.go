package main

import (
	"context"
	"time"

	"quoin.dev/client"
)

// poller reads a key periodically. Its bug, which silent-connection finds: it fails over after an error, but its request has no timeout.
func poller() {
	for c := connect(); ; time.Sleep(pace) {
		if *fixed {
			c.retry(client.OpGet("jobs"))
		} else if _, err := c.Get(context.Background(), "jobs"); err != nil {
			c.failOver()
			continue
		}
		progress <- struct{}{}
	}
}
