package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

const keyPrefix = "keys/"

// load starts calls on a fixed schedule until ticks is done, and waits for them. They are canceled with calls.
func (c *client) load(ticks, calls context.Context, start time.Time) {
	c.meter.begin()
	fault := start.Add(workload.Lead)
	share := func(d time.Duration) time.Duration {
		return d * time.Duration(c.index) / time.Duration(c.config.Clients)
	}
	var running sync.WaitGroup
	defer running.Wait()
	begin := func(kind string, call func(context.Context) error) {
		running.Go(func() { c.record(calls, kind, fault, call) })
	}
	running.Go(func() {
		if sleepUntil(ticks, fault.Add(c.config.LoginWindow/10+share(c.config.LoginWindow))) {
			begin(workload.Login, c.login)
		}
	})
	for tick := 0; sleepUntil(ticks, start.Add(share(c.config.Tick)+time.Duration(tick)*c.config.Tick)); tick++ {
		// Calls come in even numbers. With two of three members healthy, the third is then always next in the client's rotation.
		begin(workload.GetPut, c.getPut)
		if (tick+c.index)%workload.TicksPerBurst == 0 {
			begin(workload.Put, c.put)
			begin(workload.Get, c.get)
			begin(workload.List, c.list)
			begin(workload.Renew, c.renew)
		}
	}
}

func sleepUntil(ctx context.Context, t time.Time) bool {
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(t)):
	}
	return ctx.Err() == nil
}

func (c *client) record(ctx context.Context, kind string, fault time.Time, call func(context.Context) error) {
	if c.config.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.config.Timeout)
		defer cancel()
	}
	ctx, attempts := countAttempts(ctx)
	start := time.Now()
	err := call(ctx)
	result := workload.Call{Kind: kind, Start: start.Sub(fault), Took: time.Since(start), Attempts: int(attempts.Load())}
	if err != nil {
		result.Error = err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, result)
}

func (c *client) key() string { return fmt.Sprint(keyPrefix, c.index) }

func (c *client) put(ctx context.Context) error {
	_, err := c.Put(ctx, c.key(), "value")
	return err
}

func (c *client) get(ctx context.Context) error {
	_, err := c.Get(ctx, c.key())
	return err
}

func (c *client) getPut(ctx context.Context) error {
	if err := c.get(ctx); err != nil {
		return err
	}
	return c.put(ctx)
}

func (c *client) listWithRange(ctx context.Context) error {
	_, err := c.Get(ctx, keyPrefix, clientv3.WithPrefix())
	return err
}

func (c *client) renew(ctx context.Context) error {
	_, err := c.KeepAliveOnce(ctx, c.lease)
	return err
}

func (c *client) login(ctx context.Context) error {
	fresh, err := c.dial(ctx, c.config.Endpoints...)
	if err != nil {
		return err
	}
	defer fresh.Close()
	_, err = fresh.Get(ctx, c.key())
	return err
}
