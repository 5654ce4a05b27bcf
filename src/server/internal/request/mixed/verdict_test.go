package mixed

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/auth"
	"quoin.dev/server/internal/base/transcript"
)

// TestVerdicts reads lines like "nested peers=3.5.27,quoin by=1 steady alarm". The first word is a request that quoin rejects, and
// by is the position of the peer that proposed it.
func TestVerdicts(t *testing.T) {
	transcript.Run(t, "testdata", func(t *testing.T, input string) string {
		words := strings.Fields(input)
		e := evidence{state: newState(t), steady: slices.Contains(words, "steady")}
		e.request = map[string]*request{
			"put": put("other", 0), "nested": txn(txn(put("other", 0))), "read": txn(put("own", 0)),
			"delete": {DeleteRange: &pb.DeleteRangeRequest{Key: []byte("other")}},
		}[words[0]]
		e.request.Header = &pb.RequestHeader{Username: "app", AuthRevision: e.state.Auth.View().Revision()}
		for _, word := range words {
			switch name, value, _ := strings.Cut(word, "="); name {
			case "read":
				future := &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("own"), Revision: 1 << 40}}
				e.request.Txn.Success = append(e.request.Txn.Success, &pb.RequestOp{Request: future})
				e.request.Header.Username = auth.Root
			case "alarm":
				e.state.Alarms.Activate(&pb.AlarmMember{Alarm: pb.AlarmType_NOSPACE})
			case "by":
				id, err := strconv.ParseUint(value, 10, 16)
				NewWithT(t).Expect(err).To(Succeed())
				e.request.Header.ID = id << 48
			case "peers":
				for i, release := range strings.Split(value, ",") {
					p := peer{id: uint64(i + 1), known: release != "unknown"}
					if p.known && release != "quoin" {
						p.release = release
					}
					e.peers = append(e.peers, p)
				}
			}
		}
		e.err = e.state.Apply(e.request, 1, false).Err
		NewWithT(t).Expect(e.err).To(HaveOccurred())
		return string(e.verdict())
	})
}
