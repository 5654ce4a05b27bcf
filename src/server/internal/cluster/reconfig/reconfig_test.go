package reconfig

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
)

// threeVoters returns the changer of member 1, and since when its peers 2 and 3 have been connected.
func threeVoters(t *testing.T, since time.Time) (*Changer, map[uint64]time.Time) {
	cluster := membership.New(store.Discard{}, membership.Options{})
	active := map[uint64]time.Time{2: since, 3: since}
	c := &Changer{ID: 1, Config: config.Default(), Topology: leadership.Topology{
		ID: 1, Cluster: func() *membership.Cluster { return cluster }, ActiveSince: func(id uint64) time.Time { return active[id] },
		Stalled: func(uint64) bool { return false },
	}}
	for id := range uint64(3) {
		c.applyAdd(t, membership.Member{ID: id + 1, Name: "started"})
	}
	return c, active
}

func (c *Changer) applyAdd(t *testing.T, m membership.Member) {
	_, err := c.Topology.Cluster().Apply(membership.AddChange(m))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
}

func TestStrictReconfigurationRules(t *testing.T) {
	w := NewWithT(t)
	now := time.Now()
	c, active := threeVoters(t, now)
	w.Expect(c.mayAdd(false, now)).To(MatchError(ErrUnhealthy), "the peers have only just connected")
	w.Expect(c.mayAdd(true, now)).To(MatchError(ErrUnhealthy))
	w.Expect(c.mayRemove(2, now)).To(MatchError(ErrUnhealthy))
	now = now.Add(steadyConnection)
	w.Expect(c.mayAdd(false, now)).To(Succeed())
	w.Expect(c.mayAdd(true, now)).To(Succeed())
	w.Expect(c.mayRemove(2, now)).To(Succeed())
	w.Expect(c.mayRemove(1, now)).To(Succeed())
	w.Expect(c.mayRemove(77, now)).To(Succeed(), "the applier rejects unknown ids")

	delete(active, 2)
	w.Expect(c.mayAdd(false, now)).To(MatchError(ErrUnhealthy))
	w.Expect(c.mayRemove(1, now)).To(MatchError(ErrUnhealthy))
	w.Expect(c.mayRemove(2, now)).To(Succeed(), "it is down")
	c.Config.Cluster.StrictReconfigCheck = false
	w.Expect(c.mayAdd(false, now)).To(Succeed())
	w.Expect(c.mayRemove(1, now)).To(Succeed())
}

func TestStrictRulesWithAStalledDisk(t *testing.T) {
	for _, stalled := range []uint64{1, 2} { // this member, or a peer
		w, now := NewWithT(t), time.Now()
		c, active := threeVoters(t, now.Add(-time.Minute))
		c.Topology.Stalled = func(id uint64) bool { return id == stalled }
		w.Expect(c.mayRemove(3, now)).To(MatchError(ErrUnhealthy))
		w.Expect(c.mayRemove(3-stalled, now)).To(MatchError(ErrUnhealthy))
		w.Expect(c.mayRemove(stalled, now)).To(Succeed())
		w.Expect(c.mayAdd(false, now)).To(MatchError(ErrUnhealthy))
		w.Expect(c.mayAdd(true, now)).To(Succeed())
		delete(active, 3)
		w.Expect(c.mayRemove(stalled, now)).To(MatchError(ErrUnhealthy), "a stalled disk may return, and a removed member cannot")
		c.Config.Cluster.StrictReconfigCheck = false
		w.Expect(c.mayRemove(3-stalled, now)).To(Succeed())
	}
}

// catchUp is a read index during which something is applied.
type catchUp func()

func (f catchUp) Wait(context.Context) error {
	f()
	return nil
}

// Earlier changes may have gone through another member and not be applied here yet.
func TestStrictRulesSeeEarlierChanges(t *testing.T) {
	c, _ := threeVoters(t, time.Now().Add(-time.Minute))
	c.Reads = catchUp(func() {
		c.applyAdd(t, membership.Member{ID: 4})
		c.applyAdd(t, membership.Member{ID: 5})
	})
	_, _, err := c.Add(t.Context(), []string{"http://127.0.0.1:1"}, false)
	NewWithT(t).Expect(err).To(MatchError(errs.ErrNotEnoughStarted))
}
