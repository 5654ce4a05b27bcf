// Command gokit is a service for `quoin-lab exec --for` that uses go-kit's sd/etcdv3 as its example does. It runs forever and checks nothing.
//
//	gokit register   registers an instance; go-kit does not register it again after its lease expires
//	gokit follow     follows the instances; go-kit does not watch again after a compaction
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/go-kit/kit/sd"
	"github.com/go-kit/kit/sd/etcdv3"
	kitlog "github.com/go-kit/log"
)

const (
	prefix   = "services/"
	instance = "127.0.0.1:8080" // only advertised; nothing listens or connects
)

func main() {
	log.SetFlags(0)
	modes := map[string]func(etcdv3.Client, kitlog.Logger){"register": register, "follow": follow}
	if len(os.Args) != 2 || modes[os.Args[1]] == nil || os.Getenv("ETCD_ENDPOINTS") == "" {
		log.Fatal("usage: quoin-lab exec --for DURATION -- gokit register|follow")
	}
	options := etcdv3.ClientOptions{Username: os.Getenv("ETCD_USERNAME"), Password: os.Getenv("ETCD_PASSWORD")}
	c, err := etcdv3.NewClient(context.Background(), strings.Split(os.Getenv("ETCD_ENDPOINTS"), ","), options)
	if err != nil {
		log.Fatal(err)
	}
	modes[os.Args[1]](c, kitlog.NewLogfmtLogger(os.Stderr))
}

func register(c etcdv3.Client, logger kitlog.Logger) {
	ttl := etcdv3.NewTTLOption(3*time.Second, 10*time.Second)
	etcdv3.NewRegistrar(c, etcdv3.Service{Key: prefix + instance, Value: "http://" + instance, TTL: ttl}, logger).Register()
	select {}
}

func follow(c etcdv3.Client, logger kitlog.Logger) {
	instancer, err := etcdv3.NewInstancer(c, prefix, logger)
	if err != nil {
		log.Fatal(err)
	}
	events := make(chan sd.Event, 1) // Register sends the current state before it returns.
	instancer.Register(events)
	for event := range events {
		if event.Err == nil { // The instancer logs errors.
			log.Printf("instances: %q", event.Instances)
		}
	}
}
