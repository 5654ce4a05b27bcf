package clusterversion

import (
	"slices"

	"quoin.dev/api/version"

	"quoin.dev/storage/state/membership"
)

// nextVersion returns the version that the cluster should move to, or "" for no change. members holds the server version of each
// member, or nil for one that is unreachable.
//
// The cluster version is the lowest server version. It only rises, unless a downgrade lowers it by one minor version. It does not
// change while a member is unreachable, because that could lock the member out. For the first decision an unreachable member
// counts as the oldest supported version.
func nextVersion(now string, job membership.Downgrade, members []*membership.Minor) string {
	lowest, all := lowestOf(members)
	current, err := membership.ParseMinor(now)
	switch {
	case err != nil && !all:
		return version.MinCluster
	case err != nil:
		return lowest.ClusterVersion()
	case !all:
		return ""
	case job.Enabled:
		target, err := membership.ParseMinor(job.TargetVersion)
		if err != nil || !target.Before(current) || lowest != target && !target.Before(lowest) {
			return ""
		}
		return target.ClusterVersion()
	case lowest.Compare(current) > 0:
		return lowest.ClusterVersion()
	}
	return ""
}

// lowestOf returns the lowest version, and whether all versions are known.
func lowestOf(members []*membership.Minor) (lowest membership.Minor, all bool) {
	if len(members) == 0 || slices.Contains(members, nil) {
		return membership.Minor{}, false
	}
	return *slices.MinFunc(members, func(a, b *membership.Minor) int { return a.Compare(*b) }), true
}

// allRun reports whether all members are known to run the target version.
func allRun(target string, members []*membership.Minor) bool {
	to, err := membership.ParseMinor(target)
	other := func(m *membership.Minor) bool { return m == nil || *m != to }
	return err == nil && len(members) > 0 && !slices.ContainsFunc(members, other)
}
