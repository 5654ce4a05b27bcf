package proposal

import (
	"testing"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/storage/state/auth"
)

func TestOneRequestOfAnySizeThatPeersAcceptIsAdmitted(t *testing.T) {
	var a admission
	if a.enter(peer.MaxEntryBytes+1, true) {
		t.Error("admitted a request that no peer can receive")
	}
	if !a.enter(1, false) || !a.enter(peer.MaxEntryBytes, false) || a.enter(1, false) {
		t.Error("want the largest request to be admitted, and nothing after it")
	}
}

func TestRevocationsMayUseTwiceTheApplyLag(t *testing.T) {
	const applied, limit = 100, 10
	for most, r := range map[uint64]*pb.InternalRaftRequest{
		limit:                largePut(),
		urgentFactor * limit: {LeaseRevoke: &pb.LeaseRevokeRequest{}},
	} {
		p, node := newProposer()
		p.Config.Limits.MaxApplyLag = limit
		p.Applied.Advance(applied)
		for _, lag := range []uint64{most, most + 1} {
			node.commit = applied + lag
			if _, err := p.Begin(AnyTerm, auth.Identity{}, r); (err == nil) != (lag == most) {
				t.Errorf("urgent %t, %d entries behind: got %v", urgent(r), lag, err)
			}
		}
	}
}

func TestMoreMemoryAdmitsMoreBytes(t *testing.T) {
	a := &New(Deps{Config: config.Default(), InFlightBytes: maxInFlightBytes + 1}).waits.inFlight
	if !a.enter(maxInFlightBytes, false) || !a.enter(1, false) || a.enter(1, false) {
		t.Error("want requests to be admitted up to InFlightBytes, and none after that")
	}
}
