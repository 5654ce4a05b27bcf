package leadership

import (
	"context"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
)

// lagging is a leader's node.
type lagging struct {
	Node
	lags map[uint64]uint64
}

func (l lagging) Lags(context.Context) map[uint64]uint64 { return l.lags }

func TestSuccessor(t *testing.T) {
	for name, test := range map[string]struct {
		voters, of, want uint64
		stalled          []uint64
		unnoticed        uint64 // its disk has stalled since the last write
		late, cutOff     []uint64
		lags             map[uint64]uint64
	}{
		"the oldest connection":        {voters: 3, of: 1, want: 2},
		"the longest log":              {voters: 3, of: 1, lags: map[uint64]uint64{2: 5, 3: 1}, want: 3},
		"not a late member":            {voters: 3, of: 1, late: []uint64{2}, want: 3},
		"unless all are late":          {voters: 3, of: 1, late: []uint64{2, 3}, want: 2},
		"no end of a broken link":      {voters: 3, of: 1, cutOff: []uint64{2, 3}},
		"unless it has a quorum":       {voters: 5, of: 1, cutOff: []uint64{2, 3, 4, 5}, lags: map[uint64]uint64{}, want: 2},
		"not a stalled member":         {voters: 3, of: 1, stalled: []uint64{2}, want: 3},
		"nobody, if all are stalled":   {voters: 2, of: 1, stalled: []uint64{2}},
		"not one that stalled in idle": {voters: 5, of: 1, unnoticed: 2, lags: map[uint64]uint64{}, want: 3},
		"this member":                  {voters: 3, of: 2, want: 1},
		"unless it is stalled":         {voters: 3, of: 2, stalled: []uint64{1}, want: 3},
	} {
		ailing := map[uint64]raftnode.Reason{}
		for _, id := range test.late {
			ailing[id] = raftnode.Late
		}
		for _, id := range test.cutOff {
			ailing[id] = raftnode.BrokenLink
		}
		w, cluster := NewWithT(t), membership.New(store.Discard{}, membership.Options{})
		for id := range test.voters {
			w.Expect(cluster.Apply(membership.AddChange(membership.Member{ID: id + 1}))).Error().NotTo(HaveOccurred())
		}
		c := Controller{
			Ailing: func() map[uint64]raftnode.Reason { return ailing },
			ID:     1, Config: config.Default(), Node: lagging{lags: test.lags},
			Append: func(context.Context) error { test.lags[test.unnoticed]++; return nil },
			Topology: Topology{
				ID: 1, Cluster: func() *membership.Cluster { return cluster },
				ActiveSince: func(id uint64) time.Time { return time.Unix(int64(id), 0) },
				Stalled:     func(id uint64) bool { return slices.Contains(test.stalled, id) },
			},
		}
		w.Expect(c.successor(t.Context(), test.of)).To(Equal(test.want), name)
	}
}
