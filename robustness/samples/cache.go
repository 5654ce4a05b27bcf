package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"quoin.dev/client"
)

// cache mirrors a growing list of routes. Its bug, which compacted-watch finds: after a compaction it skips ahead and does not list again.
func cache() {
	go func() {
		for c, n := connect(), 0; ; n++ {
			c.retry(client.OpPut(route(n), ""))
			time.Sleep(pace)
		}
	}()
	c := connect()
	routes, next := listRoutes(c)
	for ; ; c.failOver() {
		ctx, cancel := context.WithCancel(context.Background())
		quiet := time.AfterFunc(2*requestTimeout, cancel)
		for response := range c.Watch(ctx, "routes/", client.WithPrefix(), client.WithRev(next)) {
			quiet.Reset(2 * requestTimeout)
			if response.CompactRevision != 0 && *fixed {
				routes, next = listRoutes(c)
			} else if response.CompactRevision != 0 {
				next = response.CompactRevision
			}
			for _, e := range response.Events {
				routes[string(e.Kv.Key)], next = true, e.Kv.ModRevision+1
				checkRoutes(routes)
			}
		}
	}
}

func route(n int) string { return fmt.Sprint("routes/", n) }

func listRoutes(c *connection) (routes map[string]bool, next int64) {
	list := c.retry(client.OpGet("routes/", client.WithPrefix())).Get()
	routes = map[string]bool{}
	for _, kv := range list.Kvs {
		routes[string(kv.Key)] = true
	}
	return routes, list.Header.Revision + 1
}

func checkRoutes(routes map[string]bool) {
	for n := range len(routes) {
		if !routes[route(n)] {
			log.Fatalf("BUG: the cache lacks %s, but has later routes", route(n))
		}
	}
	progress <- struct{}{}
}
