package probe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func (r probeResult) memberID() uint64 { return r.status.GetHeader().GetMemberId() }

func (r probeResult) clusterID() uint64 {
	return cmp.Or(r.list.GetHeader().GetClusterId(), r.status.GetHeader().GetClusterId())
}

// excluded reports whether the member is rejoining or has diverged.
func (r probeResult) excluded() bool { return (&diagnosis.Member{Status: r.status}).Excluded() }

// isAt reports whether the endpoint is a client URL of m.
func (r probeResult) isAt(m *client.Member) bool {
	return slices.ContainsFunc(m.ClientURLs, func(u string) bool { return sameHost(u, r.endpoint) })
}

// name returns the name under which the responder lists itself, or "".
func (r probeResult) name() string {
	for _, m := range r.list.GetMembers() {
		if m.ID == r.memberID() {
			return m.Name
		}
	}
	return ""
}

// chooseCluster decides which cluster is probed. If the configured endpoints belong to several, it picks one that lists the others'
// endpoints as addresses of its own members: the cluster of the previous round, or else the one with the most endpoints. Without
// such a cluster, it picks the one with the most endpoints, and returns a description of the split.
func (p *Prober) chooseCluster(configured []probeResult) (split string) {
	listing := slices.DeleteFunc(slices.Clone(configured), func(ans probeResult) bool { return ans.list == nil })
	if len(listing) == 0 {
		return ""
	}
	votes, endpoints := map[uint64]int{}, map[uint64]int{}
	for _, ans := range listing {
		endpoints[ans.clusterID()]++
		if !slices.ContainsFunc(listing, ans.contradicts) {
			votes[ans.clusterID()]++
		}
	}
	if votes[p.clusterID] > 0 {
		return ""
	}
	most := func(counts map[uint64]int) uint64 {
		return slices.MaxFunc(listing, func(a, b probeResult) int { return counts[a.clusterID()] - counts[b.clusterID()] }).clusterID()
	}
	p.clusterID = most(votes)
	ties := func(ans probeResult) bool {
		return ans.clusterID() != p.clusterID && votes[ans.clusterID()] == votes[p.clusterID]
	}
	if votes[p.clusterID] > 0 && !slices.ContainsFunc(listing, ties) {
		return ""
	}
	p.clusterID = most(endpoints)
	var places []string
	for _, ans := range listing {
		places = append(places, fmt.Sprintf("%s at %s is in cluster %x", cmp.Or(oneLine(ans.name()), "the member"), ans.endpoint, ans.clusterID()))
	}
	return strings.Join(places, ", ")
}

// contradicts reports whether other is in a different cluster, at an address that r does not list. Members that were each started alone
// with the default settings have the same IDs, and differ only in their names.
func (r probeResult) contradicts(other probeResult) bool {
	if r.clusterID() == other.clusterID() {
		return len(r.list.Members) == 1 && r.memberID() == other.memberID() && r.name() != other.name()
	}
	return !slices.ContainsFunc(r.list.Members, other.isAt)
}

// markForeign flags the responses from other clusters. Member IDs alone do not tell, since two clusters can share them.
func (p *Prober) markForeign(answers []probeResult) []probeResult {
	for i, ans := range answers {
		answers[i].foreign = ans.status != nil && ans.clusterID() != p.clusterID
	}
	return answers
}

// responder names who has responded, for an endpoint at which another member was expected.
func (r probeResult) responder(listed []*client.Member) string {
	if r.foreign {
		return fmt.Sprintf("another cluster (ID %x, member %x)", r.clusterID(), r.memberID())
	}
	for _, m := range listed {
		if m.ID == r.memberID() && m.Name != "" {
			return fmt.Sprintf("another member (%s, ID %x)", m.Name, m.ID)
		}
	}
	return fmt.Sprintf("another member (ID %x)", r.memberID())
}

// misdirected describes the unexpected responses that describe has not given as the reason why a member is down.
func misdirected(answers []probeResult, listed []*client.Member) (texts []string) {
	for _, ans := range answers {
		if ans.status == nil {
			continue
		}
		explained := slices.ContainsFunc(listed, func(m *client.Member) bool {
			found := resultFor(answers, m)
			return found != nil && found.endpoint == ans.endpoint && !found.isFrom(m)
		})
		self, owner := slices.IndexFunc(listed, ans.isFrom), slices.IndexFunc(listed, ans.isAt)
		switch {
		case slices.ContainsFunc(answers, ans.leadsWithout):
			texts = append(texts, fmt.Sprintf("The leader at %s does not list a member that has another leader, so two clusters may accept writes. "+
				"After a recovery or --force-new-cluster, stop the members that it removed, and keep their data.", ans.endpoint))
		case explained:
		case self < 0:
			texts = append(texts, fmt.Sprintf("Endpoint %s is served by %s, which is not in the member list. "+
				"Check --endpoints and the data directory of that process.",
				ans.endpoint, ans.responder(listed)))
		case owner >= 0 && !ans.isAt(listed[self]):
			texts = append(texts, fmt.Sprintf("Endpoint %s is the address of %s, but is served by %s. Check DNS and --advertise-client-urls.",
				ans.endpoint, listed[owner].Name, ans.responder(listed)))
		}
	}
	return texts
}

// leadsWithout reports whether r leads a cluster that includes neither the other member nor its leader, although it has the same ID.
func (r probeResult) leadsWithout(other probeResult) bool {
	leads := r.list != nil && !r.foreign && r.status.Leader == r.memberID() && slices.ContainsFunc(r.list.Members, r.isFrom)
	shared := func(m *client.Member) bool { return m.ID == other.memberID() || m.ID == other.status.Leader }
	return leads && !other.foreign && other.status.GetLeader() != 0 && !slices.ContainsFunc(r.list.Members, shared)
}

// isFrom reports whether m has responded.
func (r probeResult) isFrom(m *client.Member) bool {
	return r.status != nil && !r.foreign && r.memberID() == m.ID
}
