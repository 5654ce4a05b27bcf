package workload

import (
	"fmt"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
)

// Leases is a workload that grants leases, attaches keys to them, renews some and lets others expire.
type Leases struct {
	// Clients is the number of clients (default 4). Rate is the calls per second of each client (default 15).
	Clients int
	Rate    float64
}

// Name returns "leases".
func (Leases) Name() string { return "leases" }

const (
	leasePrefix = "leases/"
	leaseKeys   = 8
	// maxLeases is the maximum number of leases that a client tracks.
	maxLeases = 4
	// minTTL and maxTTL bound the requested TTL, in seconds. A member raises a TTL that is below its minimum.
	minTTL, maxTTL = 1, 6
)

func (k Leases) clientFuncs() []clientFunc {
	return paced(or(k.Clients, 4), or(k.Rate, 15), func(c *client, _ int) {
		l := &leases{client: c}
		for c.next() {
			l.step()
		}
	})
}

// leases is one client and the leases that it tracks.
type leases struct {
	*client
	tracked []trackedLease
}

type trackedLease struct {
	id int64
	// abandoned means that the lease is never renewed.
	abandoned bool
}

func (l *leases) step() {
	if len(l.tracked) == 0 || len(l.tracked) < maxLeases && l.chance(6) {
		l.addLease()
		return
	}
	i := l.random.IntN(len(l.tracked))
	lease := l.tracked[i]
	switch n := l.random.IntN(16); {
	case n < 5:
		l.attach(lease)
	case n < 10 && !lease.abandoned:
		if a, err := l.renew(lease.id); err == nil && a.TTL <= 0 {
			l.untrack(i)
		}
	case n < 13:
		a, err := l.timeToLive(lease.id)
		if err == nil && a.TTL < 0 {
			l.untrack(i)
		}
	case n == 13:
		_, _ = call(l.client, (*client).leases, pb.LeaseClient.LeaseLeases, &pb.LeaseLeasesRequest{})
	case n == 14 && !lease.abandoned:
		// Sometimes keep a revoked lease, to verify that later renewals and writes do not find it.
		if _, err := l.revoke(lease.id); (err == nil || isRefusal(err)) && l.chance(2) {
			l.untrack(i)
		}
	default:
		_, _ = l.read(prefixRequest(leasePrefix))
	}
}

func (l *leases) untrack(i int) { l.tracked = slices.Delete(l.tracked, i, i+1) }

// addLease grants a lease. It tracks the lease even if the outcome is unknown, because the lease may exist.
func (l *leases) addLease() {
	id, ttl, abandoned := l.lease(), minTTL+l.random.Int64N(maxTTL-minTTL+1), l.chance(3)
	if _, err := l.grant(id, ttl); err != nil && isRefusal(err) {
		return
	}
	l.tracked = append(l.tracked, trackedLease{id, abandoned})
}

// attach writes a key with a lease. This may detach the key from another client's lease.
func (l *leases) attach(lease trackedLease) {
	key := fmt.Sprint(leasePrefix, "k", l.random.IntN(leaseKeys))
	r := putRequest(key, l.value())
	r.Lease = lease.id
	if l.chance(4) {
		_, _ = l.txn(guarded(key, compareLease(key, 0), putOp(r)))
		return
	}
	_, _ = l.put(r)
}

func (l *leases) timeToLive(id int64) (*pb.LeaseTimeToLiveResponse, error) {
	r := &pb.LeaseTimeToLiveRequest{ID: id, Keys: l.chance(2)}
	return call(l.client, (*client).leases, pb.LeaseClient.LeaseTimeToLive, r)
}
