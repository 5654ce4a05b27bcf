package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// journal stores records for its callers. Its bug, which nospace finds: it gives up on an error that a retry cannot fix, and reports success.
func journal() {
	for c, n := connect(), 0; ; n++ {
		time.Sleep(pace)
		key := fmt.Sprint("journal/", n)
		if err := store(c, key); err != nil {
			log.Printf("rejected %s", key)
			continue
		}
		if c.retry(client.OpGet(key)).Get().Count == 0 {
			log.Fatalf("BUG: %s was accepted, but is not stored", key)
		}
		progress <- struct{}{}
	}
}

func store(c *connection, key string) error {
	for ; ; time.Sleep(pace) {
		err := c.try(func(ctx context.Context) error { _, err := c.Put(ctx, key, "record"); return err })
		if retriable := err != nil && !errors.Is(err, rpctypes.ErrNoSpace); retriable {
			continue
		}
		if *fixed {
			return err
		}
		return nil
	}
}
