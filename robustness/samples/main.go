// Command samples has small etcd clients for `quoin-lab exec`. Each has one classic bug, which -fixed corrects. All but the scheduler
// check themselves, in the same way with and without it. counter.py is one more, in Python.
//
//	quoin-lab exec --faults compacted-watch -- samples cache
//	quoin-lab exec -- samples -fixed -for 2m cache
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
)

const (
	pace           = 400 * time.Millisecond
	requestTimeout = 2 * time.Second
	// maxStall is longer than any outage that the lab causes by default without --for.
	maxStall = 40 * time.Second
)

var (
	fixed    = flag.Bool("fixed", false, "run the corrected variant")
	duration = flag.Duration("for", 45*time.Second, "how long to run; 0 runs a service that outlasts any outage")
	// progress receives a value whenever a sample has done some work, and has checked it.
	progress = make(chan struct{})
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	sample := map[string]func(){
		"cache": cache, "config": config, "journal": journal, "leader": leader, "poller": poller,
		"scheduler": scheduler,
	}[flag.Arg(0)]
	if sample == nil || flag.NArg() != 1 || os.Getenv("ETCD_ENDPOINTS") == "" {
		log.Fatal("usage: quoin-lab exec -- samples [-fixed] [-for DURATION] cache|config|journal|leader|poller|scheduler")
	}
	go sample()
	for *duration == 0 {
		<-progress
	}
	for end := time.Now().Add(*duration); time.Now().Before(end); {
		select {
		case <-progress:
		case <-time.After(maxStall):
			log.Fatalf("BUG: no progress for %s", maxStall)
		}
	}
}

// connection uses one member at a time. It disables the library's own failure detection, which most etcd clients lack by default.
type connection struct {
	*client.Client
	attempts int
}

func connect() *connection {
	c := new(connection)
	c.failOver()
	return c
}

// failOver connects to the next member. With credentials, it skips members that fail to authenticate it.
func (c *connection) failOver() {
	if c.Client != nil {
		c.Close()
	}
	endpoints := strings.Split(os.Getenv("ETCD_ENDPOINTS"), ",")
	config := client.Config{
		Username: os.Getenv("ETCD_USERNAME"), Password: os.Getenv("ETCD_PASSWORD"),
		DialTimeout: requestTimeout, DialKeepAliveTime: -1, Logger: zap.NewNop(),
	}
	for ; ; time.Sleep(pace) {
		config.Endpoints = []string{endpoints[c.attempts%len(endpoints)]}
		c.attempts++
		next, err := client.New(config)
		if err == nil {
			c.Client = next
			return
		}
		log.Print(err)
	}
}

// try sends a request with a timeout. After an error, the next request goes to another member.
func (c *connection) try(request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	err := request(ctx)
	if err != nil {
		log.Print(err)
		c.failOver()
	}
	return err
}

// retry sends an idempotent operation until it succeeds.
func (c *connection) retry(op client.Op) (response client.OpResponse) {
	for c.try(func(ctx context.Context) (err error) { response, err = c.Do(ctx, op); return err }) != nil {
		time.Sleep(pace)
	}
	return response
}
