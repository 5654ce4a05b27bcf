package grpcproxy

import (
	"context"
	"runtime"
	"sync"
	"testing"

	"quoin.dev/client"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
)

// Nothing is left of clients that connect, watch, renew and leave.
func TestClientsLeaveNothingBehind(t *testing.T) {
	member := kit.StartMember(t, nil)
	p, _ := start(t, member.ClientAddrs()[0].String(), nil)
	visit := func() {
		c := connect(t, p.Addr().String(), nil)
		ctx, cancel := context.WithCancel(testContext(t))
		defer cancel()
		lease, err := c.Grant(ctx, 60)
		if err != nil {
			t.Error(err)
			return
		}
		if _, err := c.KeepAlive(ctx, lease.ID); err != nil {
			t.Error(err)
		}
		<-c.Watch(ctx, "a", client.WithCreatedNotify())
		if _, err := c.Get(ctx, "a"); err != nil {
			t.Error(err)
		}
		_ = c.Close()
	}
	visit() // what is made once is there now
	before := runtime.NumGoroutine()
	for range 5 {
		var visits sync.WaitGroup
		for range 10 {
			visits.Go(visit)
		}
		visits.Wait()
	}
	const slack = 10
	testkit.WaitFor(t, "the goroutines end", func() bool { return runtime.NumGoroutine() <= before+slack })
}
