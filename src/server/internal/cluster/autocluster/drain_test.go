package autocluster

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
)

// A scale-down may begin during an outage. The members that stay then need this one when they return.
func TestDrainWithoutQuorumWaitsForScaleDown(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			a := agent(t, "m1", five)
			a.SizeFile, a.MaxShutdownDelay, a.ScaleDownWait = "size", time.Hour, wait
			refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
			a.Client = &http.Client{Transport: &http.Transport{DialContext: refuse}}
			cluster, began := membership.New(store.Discard{}, membership.Options{}), time.Now()
			cluster.Seed(a.founders(3))
			a.Attach(&Member{
				Topology: leadership.Topology{
					ID: a.listed[1].ID, Cluster: func() *membership.Cluster { return cluster }, ActiveSince: func(uint64) time.Time { return time.Time{} },
				},
				Applied: func() uint64 { return 1 }, Ready: func() bool { return false }, Leaderless: func() time.Time { return began.Add(-time.Hour) },
			})
			a.Drain(t.Context())
			NewWithT(t).Expect(time.Since(began)).To(BeNumerically("~", wait, pollInterval))
		})
	}
}

// The leader may promote a learner because of a report from before the signal.
func TestDrainNoticesPromotionWhilePeersRespond(t *testing.T) {
	for promoted, want := range map[bool]time.Duration{false: 0, true: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			a := agent(t, "m1", five)
			a.SizeFile, a.MaxShutdownDelay, a.ScaleDownWait = "size", time.Hour, time.Minute
			var cluster atomic.Pointer[membership.Cluster]
			setLearner := func(learner bool) {
				c, self := membership.New(store.Discard{}, membership.Options{}), a.listed[1]
				self.IsLearner = learner
				c.Seed([]membership.Member{a.listed[0], self})
				cluster.Store(c)
			}
			setLearner(true)
			a.Client = &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
				setLearner(!promoted)
				return nil, syscall.ECONNREFUSED
			}}}
			a.Attach(&Member{
				Topology: leadership.Topology{ID: a.listed[1].ID, Cluster: cluster.Load, ActiveSince: func(uint64) time.Time { return time.Time{} }},
				Applied:  func() uint64 { return 1 }, Ready: func() bool { return true }, Leaderless: func() time.Time { return time.Time{} },
			})
			began := time.Now()
			a.Drain(t.Context())
			NewWithT(t).Expect(time.Since(began)).To(BeNumerically("~", want, pollInterval))
		})
	}
}
