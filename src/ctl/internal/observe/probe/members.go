package probe

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/clusterurl"
)

// describe pairs each member with its response, sorted by name.
func describe(listed []*client.Member, answers []probeResult) (members []diagnosis.Member) {
	for _, m := range listed {
		found := diagnosis.Member{Listed: m, Endpoint: strings.Join(m.ClientURLs, ","), Trouble: "no client URL published"}
		if m.Name == "" {
			found.Trouble = "not started yet"
		}
		if ans := resultFor(answers, m); ans != nil {
			found.Endpoint, found.Took = ans.endpoint, ans.took
			switch {
			case ans.isFrom(m):
				found.Status, found.Network, found.Policy = ans.status, &diagnosis.Network{Links: ans.details.links}, ans.details.policy
				found.Conditions, found.Software, found.Resize = ans.details.conditions, ans.software(m), ans.details.resize
				found.Setup, found.Disk, found.Outvoted = ans.details.setup, ans.details.disk, ans.details.outvoted
				found.Tasks, found.Memory = ans.details.tasks, ans.details.memory
			case ans.status == nil:
				found.Trouble = withPlaintextAdvice(withoutSchemeGuess(explainTransport(ans.err), m), m, ans.endpoint)
			case slices.ContainsFunc(listed, func(other *client.Member) bool { return ans.isFrom(other) && ans.isAt(other) }):
				found.Trouble = fmt.Sprintf("it shares the client URL %s with %s", ans.endpoint, oneLine(ans.name()))
			default:
				found.Trouble, found.Displaced = fmt.Sprintf("%s responds at its address %s", ans.responder(listed), ans.endpoint), true
			}
		}
		members = append(members, found)
	}
	slices.SortStableFunc(members, func(a, b diagnosis.Member) int { return strings.Compare(a.Listed.Name, b.Listed.Name) })
	return members
}

// withoutSchemeGuess removes the client's guess that a closed connection is due to the scheme, unless m advertises the suggested one.
// A port mapping or a TCP proxy also closes the connection if the member behind it has crashed.
func withoutSchemeGuess(trouble string, m *client.Member) string {
	for _, scheme := range []string{"http://", "https://"} {
		advertised := slices.ContainsFunc(m.ClientURLs, func(u string) bool { return strings.HasPrefix(u, scheme) })
		if !advertised && strings.HasPrefix(trouble, "the connection was closed") {
			trouble = strings.Replace(trouble, " (try "+scheme+")", "", 1)
		}
	}
	return trouble
}

// uncovered returns the client URLs that were not probed, of the members that have not responded. Several members may share a URL.
func (p *Prober) uncovered(listed []*client.Member, answers []probeResult) (urls []string) {
	for _, m := range listed {
		for _, u := range p.preferTLS(m.ClientURLs) {
			covers := func(ans probeResult) bool { return ans.isFrom(m) || sameHost(u, ans.endpoint) }
			if !slices.ContainsFunc(answers, covers) && !slices.Contains(urls, u) {
				urls = append(urls, u)
			}
		}
	}
	return urls
}

// bestList returns the response with the most reliable member list, or nil. That is the one with the highest applied index, but an
// excluded member comes last: its list may be the initial one, without client URLs.
func bestList(answers []probeResult) (best *probeResult) {
	for i, ans := range answers {
		switch {
		case ans.list == nil || ans.foreign:
		case best == nil, best.excluded() && !ans.excluded():
			best = &answers[i]
		case best.excluded() == ans.excluded() && ans.status.RaftAppliedIndex > best.status.RaftAppliedIndex:
			best = &answers[i]
		}
	}
	return best
}

// resultFor returns the response of m, preferably from its own address, or else another result from one of its client URLs. It
// returns nil if m was not probed.
func resultFor(answers []probeResult, m *client.Member) (found *probeResult) {
	for i, ans := range answers {
		switch {
		case ans.isFrom(m) && ans.isAt(m):
			return &answers[i]
		case found != nil && found.isFrom(m):
		case ans.isFrom(m), ans.isAt(m):
			found = &answers[i]
		}
	}
	return found
}

// sameHost compares endpoints, which may come without a scheme.
func sameHost(a, b string) bool { return hostOf(a) == hostOf(b) }

func hostOf(endpoint string) string {
	if u, err := url.Parse(clusterurl.Unbracket(endpoint)); err == nil && u.Host != "" {
		return u.Host
	}
	return endpoint
}
