package autocluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/storage/state/membership"
)

// ErrStartOver means that the caller must close the data directory, call Prepare, and open it again.
var ErrStartOver = errors.New("the data directory must be opened again")

// A finding is what a member without a log should do next. If it has no identity, the member waits.
type finding struct {
	identity *membership.Identity
	// first means that the cluster does not exist yet, and that this member creates it.
	first bool
	// replaced means that the cluster has no member with the ID in the data directory.
	replaced bool
	reason   string
}

// Find returns the identity of a member without a log. ownID is the ID in its data directory, or 0. It waits for as long as it must.
// Errors: ErrStartOver, that of ctx, and those of a restore.
func (a *Agent) Find(ctx context.Context, ownID uint64) (membership.Identity, error) {
	a.setState(Empty)
	defer a.setState(Starting)
	for restored := false; ; {
		peers := a.ask(ctx, a.listed)
		var err error
		switch f := a.find(peers, ownID); {
		case f.replaced, ownID != 0 && f.identity != nil && (f.identity.MemberID != ownID || !f.identity.Joins):
			a.outdated = true
			return membership.Identity{}, ErrStartOver
		case f.identity == nil:
			err = a.wait(ctx, f.reason, unreachable(peers)...)
		case !f.first || a.Backup == "":
			a.Logger.Info("found this member's cluster", zap.Bool("bootstraps", !f.identity.Joins),
				zap.String("member-id", membership.FormatID(f.identity.MemberID)), zap.String("cluster-id", membership.FormatID(f.identity.ClusterID)))
			return *f.identity, nil
		case !restored:
			// A member with data may appear during a long restore, so the peers are asked once more.
			restored, err = true, a.restore(ctx)
			defer a.discardRestored()
		default:
			return membership.Identity{}, cmp.Or(a.installRestored(), ErrStartOver)
		}
		if err != nil {
			return membership.Identity{}, err
		}
	}
}

// unreachable explains why the members that should run did not respond.
func unreachable(peers []peer) (fields []zap.Field) {
	size := 0
	for _, p := range peers {
		if p.report != nil {
			size = max(size, p.report.Size)
		}
	}
	for _, p := range peers {
		if p.err != nil && p.position < size {
			fields = append(fields, zap.NamedError(p.Name, p.err))
		}
	}
	return fields
}

// find decides by the reports of all listed members, in their order.
func (a *Agent) find(peers []peer, ownID uint64) finding {
	size := peers[a.position].report.Size
	if running := newest(peers); running != nil {
		if abandoned(peers, size) {
			return finding{reason: "all members that have data are shutting down"}
		}
		return a.findIn(*running, peers, ownID)
	}
	if a.position >= size {
		return finding{reason: notIncluded(size)}
	}
	var silent []string
	for _, p := range peers {
		switch {
		case p.is(Starting):
			return finding{reason: p.Name + " is starting, and may have data"}
		case p.is(Removed):
			return finding{reason: p.Name + " has the data of a removed member, so no empty cluster is bootstrapped; " +
				"start the members that have the current data, or delete that data"}
		case p.position >= size:
		case p.report == nil:
			silent = append(silent, p.Name)
		case p.report.ClusterID != a.clusterID(size):
			return finding{reason: p.Name + " has another desired size, --initial-cluster or --initial-cluster-token"}
		}
	}
	switch {
	case len(silent) > 0:
		return finding{reason: "no response from " + strings.Join(silent, ", ") + "; a cluster is bootstrapped only if all members are empty"}
	case a.position > 0:
		return finding{reason: "all members are empty, and " + a.listed[0].Name + " creates the cluster"}
	}
	return finding{identity: a.founding(size), first: true}
}

// abandoned reports whether all running members are shutting down, and none for a scale-down. Their volumes may be about to be
// deleted, as in a reinstallation, and a member that joined them would be left behind without a quorum.
func abandoned(peers []peer, size int) bool {
	return !slices.ContainsFunc(peers, func(p peer) bool { return p.is(Running) && (!p.stopping() || p.position >= size) })
}

// findIn finds this member's place in the cluster of a running peer.
func (a *Agent) findIn(running peer, peers []peer, ownID uint64) finding {
	r, size := running.report, peers[a.position].report.Size
	i := slices.IndexFunc(r.Members, func(m membership.Member) bool { return a.positionOf(m) == a.position })
	// Without a leader, the list may be stale. Only a member that does not respond could know that this one has had data.
	complete := !slices.ContainsFunc(r.Members, func(m membership.Member) bool {
		position := a.positionOf(m)
		return !m.IsLearner && position >= 0 && !peers[position].is(Running) && !peers[position].is(Empty)
	})
	n := len(r.Members)
	bootstrapping := n <= len(a.listed) && r.ClusterID == a.clusterID(n) && !slices.ContainsFunc(r.Members, hasServed)
	switch {
	case i >= 0 && bootstrapping && complete:
		return finding{identity: a.founding(n)}
	case i >= 0 && (r.Ready || r.Members[i].ID == ownID || complete && !hasServed(r.Members[i])):
		// If it has served, package fence keeps it from voting until it has the leader's snapshot.
		return finding{identity: &membership.Identity{MemberID: r.Members[i].ID, ClusterID: r.ClusterID, Members: r.Members, Joins: true}}
	case a.position >= size:
		return finding{reason: notIncluded(size)}
	case !r.Ready:
		return finding{reason: "it has no data, and the cluster of " + running.Name + " has no leader; start the members that have data, " +
			"or, if a majority has lost it, run `quoinutl recover --pause --data-dir DATA_DIR` on the best survivor"}
	case ownID != 0:
		return finding{replaced: true}
	}
	return finding{reason: "the leader has yet to add it as a learner; members are added one at a time"}
}

// founding returns this member's identity in the cluster that the first n listed members bootstrap.
func (a *Agent) founding(n int) *membership.Identity {
	return &membership.Identity{MemberID: a.listed[a.position].ID, ClusterID: a.clusterID(n), Members: a.founders(n)}
}

// hasServed reports whether a member has ever published its client URLs, which takes a leader.
func hasServed(m membership.Member) bool { return len(m.ClientURLs) > 0 }

func notIncluded(size int) string {
	return fmt.Sprintf("the desired size is %d, which does not include this member; see --cluster-size-file", size)
}
