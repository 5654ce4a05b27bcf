package leasekeeper

import (
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/server/internal/cluster/topology"
	"quoin.dev/server/internal/disk/store"
	"quoin.dev/server/lease"
	"quoin.dev/server/membership"
)

func TestCheckpointsNeedAllPeersToBeQuoin(t *testing.T) {
	cluster := membership.New(store.Discard{}, membership.Options{})
	cluster.Seed([]membership.Member{{ID: 1}, {ID: 2}, {ID: 3}})
	for _, c := range []struct {
		software map[uint64]string
		want     peerKind
	}{
		{map[uint64]string{2: "quoin/0.1.0", 3: "quoin/0.2.0"}, allQuoin},
		{map[uint64]string{2: "quoin/0.1.0"}, unknown},
		{map[uint64]string{2: "quoin/0.1.0", 3: ""}, mixed},
		{map[uint64]string{3: ""}, mixed},
	} {
		k := Keeper{ID: 1, Topology: topology.View{Cluster: func() *membership.Cluster { return cluster }}}
		k.Software = func(id uint64) (string, bool) {
			name, known := c.software[id]
			return name, known
		}
		if got := k.peerKind(); got != c.want {
			t.Errorf("peers %v: kind %d, want %d", c.software, got, c.want)
		}
	}
}

func TestCheckpointRoundIsSortedCurrentAndFinite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := lease.NewClock()
		clock.Start(func() []lease.Lease { return nil }, time.Now(), 0)
		for id := range lease.ID(2500) {
			clock.Granted(lease.Lease{ID: id + 1, TTL: 3600})
		}
		time.Sleep(time.Minute)
		next := dueCheckpoints(clock)
		clock.Granted(lease.Lease{ID: 9000, TTL: 3600}) // becomes due during the round
		time.Sleep(time.Minute)
		clock.Revoked(1)
		_, _, _ = clock.Renew(2, time.Now())
		want := lease.Lease{ID: 2, TTL: 3600, RemainingTTL: 3480}
		for _, size := range []int{1000, 1000, 498, 0} {
			group := next()
			if len(group) != size {
				t.Fatalf("a group has %d leases, want %d", len(group), size)
			}
			for _, got := range group {
				if want.ID++; got != want {
					t.Fatalf("got %+v, want %+v", got, want)
				}
			}
		}
	})
}
