package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// At a start raft has changes of membership to apply, and refuses to begin an election until then. Nothing asks it to before: the first
// thing that an operator saw of a new cluster was a warning about that.
func TestNoElectionBeginsBeforeItCan(t *testing.T) {
	for _, size := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			core, warnings := observer.New(zapcore.WarnLevel)
			g := newLoggedGroup(t, size, func(d *disk) { d.gate = make(chan struct{}, 10_000) }, zap.New(core))
			for range 100 { // ten election timeouts
				for _, n := range g.nodes {
					n.Campaign()
					n.SkipWait()
				}
				time.Sleep(10 * time.Millisecond)
			}
			w.Expect(g.leader()).To(BeZero())
			for _, d := range g.disks {
				for range 5000 {
					d.gate <- struct{}{}
				}
			}
			g.settled(t, 0)
			w.Expect(warnings.FilterMessageSnippet("campaign").All()).To(BeEmpty())
		})
	}
}

// The caller retries until it sees a new term. On a slow disk, that must not restart the election.
func TestRepeatedCampaignIsOneElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g := newLoggedGroup(t, 1, func(d *disk) { d.gate = make(chan struct{}, 10_000) }, zap.NewNop())
		for range 20 {
			g.nodes[1].Campaign()
			synctest.Wait()
			g.nodes[1].Campaign()
			synctest.Wait()
			g.disks[1].gate <- struct{}{}
			synctest.Wait()
		}
		w.Expect(g.leader()).To(BeEquivalentTo(1))
		w.Expect(g.nodes[1].Term()).To(BeEquivalentTo(2))
	})
}

func TestChangesAreFollowedThroughTheLog(t *testing.T) {
	w := NewWithT(t)
	change, normal := raftpb.EntryConfChange, raftpb.EntryNormal
	entries := func(from uint64, types ...raftpb.EntryType) (list []*raftpb.Entry) {
		for i, kind := range types {
			list = append(list, &raftpb.Entry{Index: new(from + uint64(i)), Type: kind.Enum()})
		}
		return list
	}
	var c confChangeIndexes
	c.track(entries(1, change, change, normal, normal, change))
	w.Expect(c).To(Equal(confChangeIndexes{1, 2, 5}))
	w.Expect(c.pending(0, 1)).To(BeTrue())
	w.Expect(c.pending(2, 4)).To(BeFalse(), "the last one is not committed")
	w.Expect(c.pending(2, 5)).To(BeTrue())
	c.track(entries(4, normal, normal, change)) // another leader had another end
	w.Expect(c).To(Equal(confChangeIndexes{6}))
	w.Expect(c.pending(6, 9)).To(BeFalse())
	w.Expect(c).To(BeEmpty())
}

// withChangeInTheLog starts a node whose only entry is a membership change, and whose state machine is blocked.
func withChangeInTheLog(commit uint64) func(*scripted) {
	return func(s *scripted) {
		change := &raftpb.Entry{Index: new(uint64(11)), Term: new(uint64(1)), Type: raftpb.EntryConfChange.Enum()}
		s.w.Expect(s.config.Storage.Append([]*raftpb.Entry{change})).To(Succeed())
		s.w.Expect(s.config.Storage.SetHardState(&raftpb.HardState{Term: change.Term, Commit: &commit})).To(Succeed())
		s.machine.shut()
	}
}

func TestOverwrittenChangeIsNotPending(t *testing.T) {
	c := confChangeIndexes{5}
	c.track([]*raftpb.Entry{{Index: new(uint64(5))}})
	NewWithT(t).Expect(c.pending(4, 5)).To(BeFalse())
}

// Raft logs a warning if its timer expires while a change is unapplied.
func TestUnappliedChangePausesOnlyTheFirstElectionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t, withChangeInTheLog(11))
		s.sleep(30 * tick)
		s.w.Expect(s.logged("cannot campaign")).To(BeZero())
		s.heartbeat(11)
		s.sleep(tick)
		s.ReportGone(2)
		s.sleep(30 * tick)
		s.w.Expect(s.logged("cannot campaign")).NotTo(BeZero())
	})
}
