package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"quoin.dev/client"
	"quoin.dev/client/cache"
)

const maxRoutes = 10

// runCache reads routes from a cache while another client changes them.
func runCache() {
	writes := 0
	go forever("writer", func(c *client.Client) error {
		writes++
		return send(c, client.OpPut(fmt.Sprint("routes/", writes%maxRoutes), fmt.Sprint(writes)))
	})
	routes, err := cache.New(connect(), "routes/")
	if err != nil {
		log.Fatal(err)
	}
	for range time.Tick(2 * pace) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		list, err := routes.Get(ctx, "routes/", client.WithPrefix())
		cancel()
		if err != nil {
			log.Printf("reader: %v", err)
			continue
		}
		log.Printf("%d routes at revision %d", list.Count, list.Header.Revision)
	}
}
