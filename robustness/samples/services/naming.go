package main

import (
	"context"
	"log"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	"quoin.dev/client/naming/endpoints"
)

const greeter = "services/greeter"

// runNaming keeps an endpoint registered, and follows the endpoints of its service.
func runNaming() {
	go forever("registration", withSession(advertise))
	forever("resolver", resolve)
}

func advertise(s *concurrency.Session) error {
	manager, err := endpoints.NewManager(s.Client(), greeter)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.Ctx(), requestTimeout)
	defer cancel()
	err = manager.AddEndpoint(ctx, greeter+"/"+address, endpoints.Endpoint{Addr: address}, client.WithLease(s.Lease()))
	if err != nil {
		return err
	}
	<-s.Done()
	return concurrency.ErrSessionExpired
}

func resolve(c *client.Client) error {
	manager, err := endpoints.NewManager(c, greeter)
	if err != nil {
		return err
	}
	watch, err := manager.NewWatchChannel(c.Ctx())
	if err != nil {
		return err
	}
	for updates := range watch {
		for _, u := range updates {
			log.Printf("%s resolves to %q", u.Key, u.Endpoint.Addr)
		}
	}
	return nil
}
