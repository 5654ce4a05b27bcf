package membership

import (
	"fmt"

	"quoin.dev/pkg/clusterurl"
)

// BootstrapTerm is the term of the entries that add the initial members of a new or restored cluster. Elections start at the next term.
const BootstrapTerm = 1

// ParseInitialCluster parses --initial-cluster into the initial members of a new cluster. They are sorted by id, which is also the
// order of their bootstrap log entries. Every initial member must write identical entries, so the conf change contexts encode
// these members unmodified, including the name.
func ParseInitialCluster(initialCluster, token string) ([]Member, error) {
	founders, err := clusterurl.ParseFounders(initialCluster)
	if err != nil {
		return nil, err
	}
	if founders.DuplicateURL() {
		return nil, fmt.Errorf("initial cluster %s has duplicate url", founders)
	}
	var members []Member
	for _, name := range founders.Names() {
		urls := founders[name]
		members = append(members, Member{ID: FoundingID(urls, token), Name: name, PeerURLs: urls})
	}
	return sortByID(members), nil
}
