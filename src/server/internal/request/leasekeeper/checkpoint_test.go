package leasekeeper

import (
	"testing"

	"quoin.dev/server/internal/cluster/topology"
	"quoin.dev/server/internal/disk/store"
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
