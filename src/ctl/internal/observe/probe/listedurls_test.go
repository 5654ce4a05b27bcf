package probe

import (
	"net"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestClosedPeerPortCountsOnlyIfMostOthersAreOpen(t *testing.T) {
	w := NewWithT(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.Expect(err).NotTo(HaveOccurred())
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
	w.Eventually(troubleOfLast, "30s").WithArguments(open, open, closed).Should(HavePrefix(closed))
	w.Expect(troubleOfLast(open, closed, closed)).To(BeEmpty(), "a firewall may admit only members")
	w.Expect(troubleOfLast(open, open, open)).To(BeEmpty())
}

func TestSchemeIsSuggestedOnlyIfTheMemberAdvertisesIt(t *testing.T) {
	const closed = "the connection was closed immediately (try https://): EOF"
	for url, want := range map[string]string{"https://m:1": closed, "http://m:1": "the connection was closed immediately: EOF"} {
		NewWithT(t).Expect(withoutSchemeGuess(closed, &client.Member{ClientURLs: []string{url}})).To(Equal(want))
	}
}
