package interop

import (
	"slices"
	"testing"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/quoin/e2e/interop/lab"
)

// testLeaseFailover keeps a lease alive through a failover, then inspects and revokes it.
func testLeaseFailover(t *testing.T, s *scenario) {
	const ttl = 20 // seconds, enough for a failover on a busy machine
	ctx, c, key := s.ctx, s.connect(t), s.prefix+"kept"
	id := must[*client.LeaseGrantResponse](t)(c.Grant(ctx, ttl)).ID
	renewals, err := c.KeepAlive(ctx, id)
	check(t, err)
	must[*client.PutResponse](t)(c.Put(ctx, key, "", client.WithLease(id)))
	expectRenewal := func() {
		t.Helper()
		if r := receive(t, renewals); r.ID != id || r.TTL != ttl || r.Revision == 0 {
			t.Fatalf("unexpected keepalive response %v", r)
		}
	}
	expectRenewal()
	s.failover(t, func(*lab.Member) {
		for len(renewals) > 0 { // discard responses from before the failover
			<-renewals
		}
		expectRenewal()
	})

	r, err := c.TimeToLive(ctx, id, client.WithAttachedKeys())
	if err != nil || r.GrantedTTL != ttl || r.TTL < 1 || r.TTL > ttl || len(r.Keys) != 1 || string(r.Keys[0]) != key {
		t.Errorf("TimeToLive = %+v, %v", r, err)
	}
	if r, err := c.Leases(ctx); err != nil || !slices.ContainsFunc(r.Leases, func(l client.LeaseStatus) bool { return l.ID == id }) {
		t.Errorf("Leases = %v, %v, want lease %d", r, err, id)
	}

	must[*client.LeaseRevokeResponse](t)(c.Revoke(ctx, id))
	for range renewals {
	}
	if ctx.Err() != nil {
		t.Fatal("the keepalive channel stayed open after Revoke")
	}
	if r, err := c.Get(ctx, key, client.WithPrefix(), client.WithCountOnly()); err != nil || r.Count != 0 {
		t.Errorf("Get after Revoke = %v, %v", r, err)
	}
	if _, err := c.KeepAliveOnce(ctx, id); err != rpctypes.ErrLeaseNotFound {
		t.Errorf("KeepAliveOnce after Revoke = %v", err)
	}
	if r, err := c.TimeToLive(ctx, id); err != nil || r.TTL != -1 {
		t.Errorf("TimeToLive after Revoke = %+v, %v", r, err)
	}
	if _, err := c.Revoke(ctx, id); err != rpctypes.ErrLeaseNotFound {
		t.Errorf("second Revoke = %v", err)
	}
	if _, err := c.Put(ctx, key, "", client.WithLease(id)); err != rpctypes.ErrLeaseNotFound {
		t.Errorf("Put after Revoke = %v", err)
	}
}

// testLeaseExpiry checks that a lease without keepalives deletes its key, but not before its TTL.
func testLeaseExpiry(t *testing.T, s *scenario) {
	c, key := s.connect(t), s.prefix+"expiring"
	start := time.Now()
	id := must[*client.LeaseGrantResponse](t)(c.Grant(s.ctx, shortTTL)).ID
	put := must[*client.PutResponse](t)(c.Put(s.ctx, key, "", client.WithLease(id)))
	r := receive(t, c.Watch(s.ctx, key, client.WithRev(put.Header.Revision+1)))
	check(t, r.Err())
	if took := time.Since(start); took < shortTTL*time.Second {
		t.Errorf("a lease of %d s expired after %v", shortTTL, took)
	}
	if len(r.Events) != 1 || r.Events[0].Type != client.EventTypeDelete {
		t.Errorf("got events %v, want one delete", r.Events)
	}
}
