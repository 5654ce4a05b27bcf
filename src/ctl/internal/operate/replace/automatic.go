package replace

import (
	"errors"
	"fmt"

	"quoin.dev/pkg/clusterurl"
)

// With --initial-cluster-state=auto, the leader adds and promotes the members in --initial-cluster once they run. So a replacement
// only removes the old member, and prints settings with the same list. Members outside the list are replaced as in any cluster.

func (d donor) automatic() bool { return d.Flags["initial-cluster-state"] == "auto" }

// slot returns the entry of --initial-cluster that the replacement concerns, or "" if the leader does not manage that member.
func (r *replacer) slot() (name string, peerURLs []string) {
	if !r.model().automatic() {
		return "", nil
	}
	entries, _ := clusterurl.ParseFounders(r.model().Flags["initial-cluster"]) // the member has validated it
	for _, name := range []string{r.OldName, r.Name} {
		if urls, found := entries[name]; found {
			return name, urls
		}
	}
	for name, urls := range entries {
		if overlap(urls, r.PeerURLs) {
			return name, urls
		}
	}
	return "", nil
}

func (r *replacer) automatic() bool {
	name, _ := r.slot()
	return name != ""
}

// checkAutomatic rejects a new member that the leader would not add as requested.
func (r *replacer) checkAutomatic() error {
	const mode = "the cluster runs with --initial-cluster-state=auto, "
	switch name, urls := r.slot(); {
	case name == "":
	case name != r.Name:
		return fmt.Errorf(mode+"and --initial-cluster calls this member %s; use --name=%[1]s", name)
	case !sameURLs(urls, r.PeerURLs):
		return fmt.Errorf(mode+"and --initial-cluster has %s at %s; use --peer-urls=%[2]s, or first change that setting on all members", name, list(urls))
	case r.options.Learner:
		return errors.New(mode + "which promotes every member in --initial-cluster; omit --learner")
	case r.removesLast():
		return fmt.Errorf(mode+"which allows only one %s at a time; stop the old one first", name)
	}
	return nil
}
