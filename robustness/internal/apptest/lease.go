package apptest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/relay"
)

const (
	// maxTTLSeconds bounds the wait for an expiry. The lab never revokes a lease instead, because a correct holder may rely on its TTL.
	maxTTLSeconds = 120
	// maxCandidates bounds the leases that are compared, and maxLeasesPerRound those that a service loses in one round.
	maxCandidates, maxLeasesPerRound = 100, 5
)

// lease is a candidate for expiry.
type lease struct {
	*pb.LeaseTimeToLiveResponse
	key     []byte
	created int64 // the revision of key
}

func (f *injection) expireLease(ctx context.Context) error {
	var leases []lease
	if !f.waitFor(ctx, func() bool { leases = f.heldLeases(ctx); return len(leases) > 0 }) {
		if f.prefix != "" {
			return unmet(fmt.Sprintf("no key that starts with %q has a lease with a TTL of at most %d s", f.prefix, maxTTLSeconds))
		}
		return unmet(fmt.Sprintf("no client renews a lease with a TTL of at most %d s", maxTTLSeconds))
	}
	l := f.nextLease(leases)
	detail := fmt.Sprintf("cutting off the holder of lease %x for its TTL of %d s", l.ID, l.GrantedTTL)
	if l.key != nil {
		detail += fmt.Sprintf(" (key %.80q)", l.key)
	}
	f.begin(detail, f.affected)
	f.net.Set(relay.Rules{Lease: l.ID})
	if err := sleep.For(ctx, time.Duration(l.TTL)*time.Second); err != nil {
		return err
	}
	expired := await(ctx, time.Duration(l.GrantedTTL)*time.Second+settleTimeout, func() bool {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		r, err := f.members[0].LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: l.ID})
		return err == nil && r.TTL < 0 && r.GrantedTTL == 0
	})
	if !expired {
		return errors.New("the lease did not expire: the lab cannot stop renewals that are compressed or use a WebSocket")
	}
	f.prove("lease %x has expired", l.ID)
	if !f.scheduled() { // A test that renews by hand has been waiting for this call.
		f.reach = func() string { return cmp.Or(f.affected(), reached("the holder of the lease")) }
	}
	return nil
}

// nextLease picks one of the leases with the oldest keys. A key that is lost comes back as the newest, so the others get a later round.
// A test meets only the very oldest, which is the holder's in an election or a lock. A service meets each waiter first, while it still waits.
func (f *injection) nextLease(leases []lease) lease {
	slices.SortStableFunc(leases, func(a, b lease) int { return cmp.Compare(a.created, b.created) })
	if !f.learns || !f.scheduled() {
		return leases[0]
	}
	f.leasesLeft = min(cmp.Or(f.leasesLeft, maxLeasesPerRound), len(leases)) - 1
	return leases[f.leasesLeft]
}

// heldLeases returns the leases that clients renew. On demand, a lease that has not been renewed yet may do.
func (f *injection) heldLeases(ctx context.Context) []lease {
	renewed := f.net.Renewed()
	if len(renewed) == 0 && f.scheduled() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	m := f.members[0]
	list, _ := m.LeaseLeases(ctx, &pb.LeaseLeasesRequest{}) // The caller tries again.
	var held, others []int64
	for _, l := range list.GetLeases() {
		if _, ok := slices.BinarySearch(renewed, l.ID); ok {
			held = append(held, l.ID)
		} else {
			others = append(others, l.ID)
		}
	}
	if len(held) == 0 && !f.scheduled() || f.prefix != "" {
		held = append(held, others...)
	}
	var leases []lease
	for _, id := range held[:min(len(held), maxCandidates)] {
		r, err := m.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		if err != nil || r.TTL < 0 || r.GrantedTTL > maxTTLSeconds {
			continue
		}
		r.Keys = slices.DeleteFunc(r.Keys, func(key []byte) bool { return !bytes.HasPrefix(key, []byte(f.prefix)) })
		abandoned := r.TTL < r.GrantedTTL/2 // Clients renew after a third of the TTL.
		if abandoned && f.scheduled() || len(r.Keys) == 0 && f.prefix != "" {
			continue
		}
		l := lease{LeaseTimeToLiveResponse: r, created: math.MaxInt64}
		if len(r.Keys) > 0 {
			l.key = slices.MinFunc(r.Keys, slices.Compare)
			if got, err := m.Range(ctx, &pb.RangeRequest{Key: l.key, KeysOnly: true}); err == nil && len(got.Kvs) > 0 {
				l.created = got.Kvs[0].CreateRevision
			}
		}
		leases = append(leases, l)
	}
	return leases
}
