package member

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/data/snapshotter"
)

// A member that has lost its volume and waits for its peers must not replace a backup with an empty one.
func TestSnapshotNeedsALeaderOrData(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		open := func(m *Member) error {
			db, err := m.Snapshots.OpenDatabase()
			if err != nil {
				return err
			}
			return db.Close()
		}
		c := newTrio(t, nil)
		m := startMember(t, c.cfgs[0])
		w.Expect(open(m)).To(MatchError(snapshotter.ErrNoData))
		w.Expect(m.Snapshots.Status().Reading).To(BeZero())
		m.Stop()

		c.start(t, 0, 1, 2)
		w.Expect(open(c.members[0])).To(Succeed(), "an empty cluster can be backed up")
		for i := range c.members {
			c.stop(i)
		}
		w.Expect(open(startMember(t, c.cfgs[0]))).To(Succeed(), "a member remembers that it had a leader")
	})
}
