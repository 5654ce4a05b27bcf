// Package legacy holds what a member needs only to take over from etcd 3.4 and 3.5, and to hand back to them.
//
// The cluster version is the only state. No quoin leader raises 3.4 or 3.5 until the operator finalizes the migration, and until then
// every entry and file stays readable by that version.
package legacy

import (
	"fmt"

	"github.com/coreos/go-semver/semver"

	"quoin.dev/storage/state/membership"
)

// The cluster versions of the old releases.
const (
	Etcd34 = "3.4.0"
	Etcd35 = "3.5.0"
)

// oldestPatch maps a minor version to its first release that may share a cluster with quoin.
var oldestPatch = map[int64]int64{4: 23, 5: 5}

// Is reports whether a cluster version is that of an old release.
func Is(cluster string) bool { return cluster == Etcd34 || cluster == Etcd35 }

// Undecided reports whether a cluster version says nothing about the members. A new cluster has none, and then 3.0 until all are up.
func Undecided(cluster string) bool {
	v, err := membership.ParseMinor(cluster)
	return err != nil || v.Compare(membership.Minor{Major: 3, Minor: 4}) < 0
}

// CheckPeer returns an error if this member must not share a cluster with a peer that reports these versions.
func CheckPeer(url, server, cluster string) error {
	v, err := semver.NewVersion(server)
	if err != nil {
		return nil
	}
	var advice string
	switch {
	case Undecided(server):
		advice = "upgrade the cluster to etcd 3.4 first, one minor version at a time"
	case v.Major == 3 && v.Patch < oldestPatch[v.Minor]:
		advice = fmt.Sprintf("stop all members and then start quoin on each, or first upgrade them to etcd 3.%d.%d or later", v.Minor, oldestPatch[v.Minor])
	case v.Major == 3 && v.Minor == 4 && Undecided(cluster):
		advice = "start all members with etcd 3.4 first, and wait until /version reports the cluster version " + Etcd34
	default:
		return nil
	}
	return fmt.Errorf("the peer %s runs etcd %s with cluster version %s, which cannot share a cluster with quoin; %s", url, server, cluster, advice)
}
