package compare

import (
	"context"
	"fmt"
	"net/http"

	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// Remote implements Peers with calls to the peer ports of the other members.
type Remote struct {
	leadership.Topology
	ClusterID uint64
	Node      *raftnode.Node
	Transport *peer.Transport
	Client    peerhttp.Client
	Fence     *fence.Fence
}

// Leader implements Peers.
func (r *Remote) Leader() uint64 { return r.Node.Leader() }

// RunsEtcd implements Peers.
func (r *Remote) RunsEtcd(member uint64) bool {
	software, known := r.Transport.Software(member)
	return known && software == ""
}

// runsQuoin reports whether a peer has sent a report to the fence, as only quoin does.
func (r *Remote) runsQuoin(member uint64) bool {
	_, reported := r.Fence.Committed(member)
	return reported
}

// HashKV implements Peers.
func (r *Remote) HashKV(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error) {
	return r.hash(ctx, member, revision, false)
}

// RunningHashKV implements Peers.
func (r *Remote) RunningHashKV(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error) {
	return r.hash(ctx, member, revision, true)
}

func (r *Remote) hash(ctx context.Context, member uint64, revision int64, running bool) (mvcc.HashKV, error) {
	return askPeer(ctx, r, member, func(ctx context.Context, url string) (mvcc.HashKV, error) {
		return r.Client.HashKV(ctx, url, r.ClusterID, revision, running)
	})
}

// DigestAt implements Peers.
func (r *Remote) DigestAt(ctx context.Context, member, index uint64) (apply.Digest, error) {
	return askPeer(ctx, r, member, func(ctx context.Context, url string) (apply.Digest, error) {
		return r.Client.State(ctx, url, r.ClusterID, index)
	})
}

// recheck makes a peer compare its data.
func (r *Remote) recheck(ctx context.Context, member uint64) (recheckResponse, error) {
	return askPeer(ctx, r, member, func(ctx context.Context, url string) (response recheckResponse, err error) {
		err = r.Client.JSON(ctx, peerhttp.Request{Method: http.MethodPost, URL: url, Path: RecheckPath}, &response)
		return response, err
	})
}

// askPeer calls ask with the peer URLs of a member. It returns the first success, or the errors of all.
func askPeer[T any](ctx context.Context, r *Remote, member uint64, ask func(ctx context.Context, url string) (T, error)) (none T, _ error) {
	if !r.Fence.Votes(member) {
		return none, fmt.Errorf("member: %x is excluded from the cluster because it is rejoining or has diverged", member)
	}
	return peerhttp.AnyURL(ctx, r.PeerURLs(member), func(ctx context.Context, url string) (T, error) {
		response, err := ask(ctx, url)
		if err != nil {
			return none, err
		}
		return response, r.checkResponder(ctx, member, url)
	})
}

// checkResponder returns an error unless the process at a peer URL is part of this cluster. One that has just come up with another
// history has another hash, and must not cause an alarm that stops the healthy members.
func (r *Remote) checkResponder(ctx context.Context, member uint64, url string) error {
	roster, err := r.Client.Members(ctx, url)
	if err == nil {
		_, err = r.Fence.Admit(ctx, member, roster.Process)
	}
	return err
}
