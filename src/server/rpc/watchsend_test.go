package rpc

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/server/internal/data/watch"
)

// TestWatchMessageMatchesProtobuf compares the encoding of random responses with that of the protobuf library.
func TestWatchMessageMatchesProtobuf(t *testing.T) {
	w := NewWithT(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	number := func() uint64 { return rng.Uint64() >> (8 * rng.IntN(9)) }
	flag := func() bool { return rng.IntN(2) == 0 }
	encode := func(r *pb.WatchResponse) []byte {
		b, err := proto.Marshal(r)
		w.Expect(err).NotTo(HaveOccurred())
		return b
	}
	for range 2000 {
		r := watch.Reply{
			ID: int64(number()), Created: flag(), Canceled: flag(), CompactRevision: int64(number()),
			Reason: strings.Repeat("r", 70*rng.IntN(3)),
		}
		want := &pb.WatchResponse{
			Header:  &pb.ResponseHeader{ClusterId: number(), MemberId: number(), Revision: int64(number()), RaftTerm: number()},
			WatchId: r.ID, Created: r.Created, Canceled: r.Canceled, CompactRevision: r.CompactRevision, CancelReason: r.Reason,
			Fragment: flag(),
		}
		for i := range rng.IntN(4) {
			want.Events = append(want.Events, &mvccpb.Event{Kv: &mvccpb.KeyValue{ModRevision: int64(number())}})
			r.Frames = append(r.Frames, encode(&pb.WatchResponse{Events: want.Events[i:]}))
		}
		got, err := newWatchMessage(want.Header, &r, r.Frames, want.Fragment).MarshalBuffers()
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(got.Materialize()).To(Equal(encode(want)))
	}
}

func TestFragmentsStayBelowTheLimitButAreNeverEmpty(t *testing.T) {
	frames := [][]byte{make([]byte, 10), make([]byte, 10), make([]byte, 10)}
	for most, want := range map[int]int{1: 1, 20: 1, 21: 2, 30: 2, 31: 3} {
		NewWithT(t).Expect(fragmentLen(frames, most)).To(Equal(want), "below %d bytes", most)
	}
}

// All watchers share an event, and the budget counts on that.
func TestOnlySmallEventsAreCopied(t *testing.T) {
	for bytes, buffers := range map[int]int{256: 2, 257: 4} {
		frames := slices.Repeat([][]byte{make([]byte, bytes)}, 3)
		message := newWatchMessage(new(pb.ResponseHeader), new(watch.Reply), frames, false)
		NewWithT(t).Expect(message.MarshalBuffers()).To(HaveLen(buffers), "events of %d bytes", bytes)
	}
}
