package repair

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/aside"
)

func TestTrackerFollowsARepairOfTheWAL(t *testing.T) {
	w, tracker, found := NewWithT(t), new(Tracker), damage.Errorf(damage.WAL, "a flipped bit")
	tracker.Found(found)
	tracker.Update(func(p *Progress) { p.WaitingFor = forQuorum })
	tracker.Found(found) // by the next start
	waiting := *tracker.Status().Current
	w.Expect(waiting).To(And(HaveField("Phase", Waiting), HaveField("Finding", found.Finding())))

	tracker.Rejoining(found.Finding())
	rejoining := waiting
	rejoining.Phase, rejoining.WaitingFor = Rejoining, ""
	w.Expect(*tracker.Status().Current).To(Equal(rejoining))

	tracker.Repaired()
	tracker.Repaired()
	s := tracker.Status()
	w.Expect(s.Current).To(BeNil())
	w.Expect(s.Found[damage.WAL]).To(BeEquivalentTo(1))
	w.Expect(s.Repaired[damage.WAL]).To(BeEquivalentTo(1))

	tracker.Rejoining(found.Finding()) // an earlier process has found it
	w.Expect(tracker.Status().Current).To(And(HaveField("Phase", Rejoining), HaveField("Kind", damage.WAL)))
}

func TestUpdateChangesOnlyARepairInProgress(t *testing.T) {
	w, tracker, later := NewWithT(t), new(Tracker), damage.Errorf(damage.WAL, "a missing segment")
	tracker.Update(func(*Progress) { t.Error("there is no repair to update") })
	tracker.Found(damage.Errorf(damage.WAL, "a flipped bit"))
	tracker.Update(func(p *Progress) { p.WaitingFor = forQuorum })
	tracker.Found(later)
	w.Expect(tracker.Status().Current).To(And(HaveField("WaitingFor", forQuorum), HaveField("Finding", later.Finding())))
}

func TestTrackerReportsOutvotedDataUntilItIsAcknowledged(t *testing.T) {
	w, tracker, kept := NewWithT(t), new(Tracker), aside.New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
	set, err := kept.Begin(damage.Outvoted, aside.OutvotedFinding)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(tracker.ReadUnacknowledged(kept)).To(HaveExactElements(HaveField("Dir", set.Path)))
	w.Expect(tracker.ReadUnacknowledged(kept)).To(BeEmpty(), "it is not new any more")
	tracker.SetKeepsOutvoted(true)
	w.Expect(tracker.Status()).To(And(HaveField("Unacknowledged", HaveLen(1)), HaveField("KeepsOutvoted", true)))

	w.Expect(kept.Acknowledge()).To(HaveLen(1))
	w.Expect(tracker.ReadUnacknowledged(kept)).To(BeEmpty())
	w.Expect(tracker.Status().Unacknowledged).To(BeEmpty())
}
