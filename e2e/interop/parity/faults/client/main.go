// Command client runs independent etcd clients for the fault suite, and reports what they observe. See package workload for its protocol.
//
// The suite builds it against etcd's client 3.5, 3.6 and 3.7. The tag norangestream is for those before 3.7.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

// drainTimeout is how long calls and watches may take after the load. It exceeds the server's request timeout of 7 s.
const drainTimeout = 8 * time.Second

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: client CONFIG")
	}
	var config workload.Config
	if err := json.Unmarshal([]byte(os.Args[1]), &config); err != nil {
		log.Fatal(err)
	}
	if err := run(config); err != nil {
		log.Fatal(err)
	}
}

func run(config workload.Config) error {
	clients, err := openAll(config)
	if err != nil {
		return err
	}
	fmt.Println("ready")
	if _, err := fmt.Scanln(new(string)); err != nil {
		return fmt.Errorf("wait for the start: %w", err)
	}

	calls, abort := context.WithCancel(context.Background())
	defer abort()
	ticks, stop := context.WithCancel(calls)
	defer stop()
	var running sync.WaitGroup
	start := time.Now()
	for _, c := range clients {
		running.Go(func() { c.load(ticks, calls, start) })
	}
	var lastVersion int64
	if _, err := fmt.Scanln(&lastVersion); err != nil {
		return fmt.Errorf("wait for the stop: %w", err)
	}
	stop()
	time.AfterFunc(drainTimeout, abort)
	running.Wait()
	behind := func(c *client) bool { return c.behind(lastVersion) }
	for calls.Err() == nil && slices.ContainsFunc(clients, behind) {
		time.Sleep(50 * time.Millisecond)
	}

	var report workload.Report
	for _, c := range clients {
		c.addTo(&report, lastVersion)
	}
	return json.NewEncoder(os.Stdout).Encode(report)
}

func openAll(config workload.Config) ([]*client, error) {
	clients, errs := make([]*client, config.Clients), make([]error, config.Clients)
	var opening sync.WaitGroup
	slots := make(chan struct{}, config.Opening)
	for i := range clients {
		clients[i] = &client{config: config, index: i}
		slots <- struct{}{}
		opening.Go(func() {
			errs[i] = clients[i].open()
			<-slots
		})
	}
	opening.Wait()
	return clients, errors.Join(errs...)
}
