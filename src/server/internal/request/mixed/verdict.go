package mixed

import (
	"errors"
	"slices"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/mvcc"
)

// verdict says what becomes of an entry that has failed on this member. README.md has a row for each.
type verdict string

const (
	rejected  verdict = "rejected"
	waived    verdict = "waived"
	checked   verdict = "checked"
	overtaken verdict = "overtaken"
	contested verdict = "contested"
)

// evidence is what a verdict depends on.
type evidence struct {
	state   *apply.State
	request *pb.InternalRaftRequest
	err     error // of applying the request
	peers   []peer
	// steady means that the entry was committed while the peers ran what they run now.
	steady bool
}

func (e evidence) verdict() verdict {
	s, r := e.state, e.request
	etcd, byEtcd := e.precedents()
	if len(etcd) > 0 && waives(s, etcd[0], r) {
		return waived
	}
	if mayApply(s, legacy.Laxest, r) {
		unknownOrigin := !byEtcd && !e.steady
		laxPeer := slices.ContainsFunc(etcd, func(release string) bool { return mayApply(s, release, r) })
		if unknownOrigin || laxPeer {
			return contested
		}
		return checked
	}
	badRevision := errors.Is(e.err, mvcc.ErrCompacted) || errors.Is(e.err, mvcc.ErrFutureRevision)
	badRead := badRevision && readsBesideWrites(r.Txn)
	if badRead && !byEtcd && anyLacks(e.peers, legacy.ForeignReads) {
		return overtaken
	}
	readMayHaveFailed := badRead || (r.Txn != nil && s.Auth.View().Enabled())
	if len(etcd) > 0 && readMayHaveFailed {
		return checked
	}
	return rejected
}

// precedents returns the release of the etcd peer that proposed the request, or else those of all etcd peers.
func (e evidence) precedents() (releases []string, proposed bool) {
	for _, p := range e.peers {
		if p.release == "" {
			continue
		}
		if proposal.MayBeFrom(proposal.RequestID(e.request), p.id) {
			return []string{p.release}, true
		}
		releases = append(releases, p.release)
	}
	return releases, false
}

func anyLacks(peers []peer, c legacy.Check) bool {
	return slices.ContainsFunc(peers, func(p peer) bool { return c.SkippedBy(p.release) })
}
