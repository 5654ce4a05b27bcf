package probe

import (
	"net"
	"strings"
	"testing"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/testkit"
)

func TestClosedPeerPortCountsOnlyIfMostOthersAreOpen(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	open, closed := "http://"+listener.Addr().String(), "http://127.0.0.1:0"
	troubleOfLast := func(urls ...string) string {
		var members []diagnosis.Member
		results := map[uint64]*diagnosis.Restart{}
		for i, u := range urls {
			members = append(members, diagnosis.Member{Listed: &client.Member{ID: uint64(i), PeerURLs: []string{u}}})
			results[uint64(i)] = new(diagnosis.Restart)
		}
		tryPeerURLs(t.Context(), members, results)
		return results[2].PeerURLTrouble
	}
	testkit.WaitFor(t, "a report of the closed port", func() bool { return strings.HasPrefix(troubleOfLast(open, open, closed), closed) })
	if got := troubleOfLast(open, closed, closed); got != "" {
		t.Errorf("got %q, although a firewall may admit only members", got)
	}
	if got := troubleOfLast(open, open, open); got != "" {
		t.Errorf("got %q for an open port", got)
	}
}

func TestSchemeIsSuggestedOnlyIfTheMemberAdvertisesIt(t *testing.T) {
	const closed = "the connection was closed immediately (try https://): EOF"
	for url, want := range map[string]string{"https://m:1": closed, "http://m:1": "the connection was closed immediately: EOF"} {
		if got := withoutSchemeGuess(closed, &client.Member{ClientURLs: []string{url}}); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
