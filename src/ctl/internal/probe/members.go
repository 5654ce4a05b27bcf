package probe

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/ctl/diagnosis"
)

// describe pairs each member with its response, sorted by name.
func describe(listed []*client.Member, answers []probeResult) (members []diagnosis.Member) {
	for _, m := range listed {
		found := diagnosis.Member{Listed: m, Endpoint: strings.Join(m.ClientURLs, ","), Trouble: "it has told no address"}
		if ans := resultFor(answers, m); ans != nil {
			found.Endpoint, found.Status, found.Took = ans.endpoint, ans.status, ans.took
			if ans.status == nil {
				found.Trouble = explainTransport(ans.err)
			}
		}
		members = append(members, found)
	}
	slices.SortStableFunc(members, func(a, b diagnosis.Member) int { return strings.Compare(a.Listed.Name, b.Listed.Name) })
	return members
}

// uncovered returns the client URLs of the members that have no result in answers.
func uncovered(listed []*client.Member, answers []probeResult) (urls []string) {
	for _, m := range listed {
		if resultFor(answers, m) == nil {
			urls = append(urls, m.ClientURLs...)
		}
	}
	return urls
}

// newestList returns the member list from the member with the highest applied index. It fails if the cluster IDs differ.
func newestList(answers []probeResult) (newest *client.MemberListResponse, err error) {
	var applied uint64
	for _, ans := range answers {
		if ans.list == nil {
			continue
		}
		if newest != nil && newest.Header.ClusterId != ans.list.Header.ClusterId {
			return nil, fmt.Errorf("the endpoints are of different clusters, %x and %x: give those of one", newest.Header.ClusterId, ans.list.Header.ClusterId)
		}
		if newest == nil || ans.status.RaftAppliedIndex > applied {
			newest, applied = ans.list, ans.status.RaftAppliedIndex
		}
	}
	return newest, nil
}

// resultFor returns the response of m, or else a failed probe of one of its client URLs. It returns nil if m was not probed.
func resultFor(answers []probeResult, m *client.Member) (found *probeResult) {
	for i, ans := range answers {
		switch {
		case ans.status.GetHeader().GetMemberId() == m.ID:
			return &answers[i]
		case ans.status == nil && slices.ContainsFunc(m.ClientURLs, func(u string) bool { return sameHost(u, ans.endpoint) }):
			found = &answers[i]
		}
	}
	return found
}

// sameHost compares endpoints, which may come without a scheme.
func sameHost(a, b string) bool { return hostOf(a) == hostOf(b) }

func hostOf(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil && u.Host != "" {
		return u.Host
	}
	return endpoint
}
