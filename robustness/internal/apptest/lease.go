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
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
)

const (
	// maxTTL bounds the wait for an expiry, unless Options.For is longer. The lab never revokes a lease instead, because a correct holder
	// may rely on its TTL.
	maxTTL = 2 * time.Minute
	// maxCandidates bounds the leases that are compared.
	maxCandidates = 100
)

// lease is a candidate for expiry.
type lease struct {
	*pb.LeaseTimeToLiveResponse
	key     []byte
	created int64 // the revision of key
}

func (f *injection) expireLease(ctx context.Context) error {
	if f.aim.lease.Rewritten {
		return f.expireKey(ctx, f.aim.lease.Key)
	}
	var leases []lease
	if !await(ctx, f.timeout, func() bool { leases = f.heldLeases(ctx); return len(leases) > 0 }) {
		if f.prefix != "" {
			return unmet(fmt.Sprintf("no key that starts with %q has a lease with a TTL of at most %d s", f.prefix, f.maxTTLSeconds()))
		}
		return unmet(fmt.Sprintf("no client renews a lease with a TTL of at most %d s", f.maxTTLSeconds()))
	}
	// The oldest key is the holder's in an election or a lock.
	l := slices.MinFunc(leases, func(a, b lease) int { return cmp.Compare(a.created, b.created) })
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

func (f *injection) maxTTLSeconds() int64 { return int64(max(maxTTL, f.timeout) / time.Second) }

// expireKey stalls the puts with which a service keeps a key alive, until the key has expired.
func (f *injection) expireKey(ctx context.Context, key string) error {
	f.begin(fmt.Sprintf("cutting off the writer of %.80q until its lease expires", key), f.affected)
	f.net.Set(relay.Rules{Stall: func(x relay.Exchange) bool { return clientcheck.PutOf(key).AskedIn(x.Request) }})
	expired := await(ctx, max(maxTTL, f.timeout), func() bool {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		r, err := f.members[0].Range(ctx, &pb.RangeRequest{Key: []byte(key), CountOnly: true})
		return err == nil && r.Count == 0
	})
	if !expired {
		return fmt.Errorf("%.80q did not expire within %d s: set --for to more than its TTL", key, f.maxTTLSeconds())
	}
	f.prove("%.80q has expired", key)
	return nil
}

// heldLeases returns the leases that clients renew. On demand, a lease that has not been renewed yet may do.
func (f *injection) heldLeases(ctx context.Context) []lease {
	renewed := f.net.Renewed()
	aimed := f.aim.lease.ID != 0
	if aimed {
		renewed = []int64{f.aim.lease.ID}
	}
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
		if err != nil || r.TTL < 0 || r.GrantedTTL > f.maxTTLSeconds() {
			continue
		}
		r.Keys = slices.DeleteFunc(r.Keys, func(key []byte) bool { return !bytes.HasPrefix(key, []byte(f.prefix)) })
		abandoned := !aimed && r.TTL < r.GrantedTTL/2 // Clients renew after a third of the TTL.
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
