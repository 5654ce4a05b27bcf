package member

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/safety/repair"
)

// zeroWALSector zeroes the second sector of the newest segment.
func zeroWALSector(t *testing.T, cfg *config.Config) (path string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(cfg.WALPath(), "*.wal"))
	noError(t, err)
	f, err := os.OpenFile(segments[len(segments)-1], os.O_WRONLY, 0)
	noError(t, err)
	defer f.Close()
	_, err = f.WriteAt(make([]byte, 512), 512)
	noError(t, err)
	return f.Name()
}

func TestScrubHealsTheWALOfASingleMemberUpToTheLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		cfg.Storage.ScrubInterval, cfg.Storage.MaxRepairs = 10*time.Millisecond, 1
		repairs, fatal := new(repair.Tracker), make(chan error, 1)
		m := startWith(t, Options{Config: cfg, Repairs: repairs, WALSegmentBytes: 64 << 10, Fatal: func(err error) { fatal <- err }})
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		fill := func(value string) {
			for i := range 20 {
				m.put(t, fmt.Sprint("k", i), value)
			}
		}
		fill("first")
		w.Eventually(func() map[damage.Kind]time.Time { return repairs.Status().Scrubbed }, soon).Should(HaveLen(2))
		w.Expect(repairs.Status().Found).To(BeEmpty())

		path := zeroWALSector(t, cfg)
		w.Eventually(func() uint64 { return repairs.Status().Repaired[damage.WAL] }, soon).Should(BeEquivalentTo(1))
		w.Expect(path).NotTo(BeAnExistingFile())
		w.Expect(filepath.Glob(filepath.Join(cfg.MemberDir(), "damaged", "*", filepath.Base(path)+"*"))).To(HaveLen(1))

		fill("second")
		zeroWALSector(t, cfg)
		w.Eventually(fatal, soon).Should(Receive(MatchError(ContainSubstring("The disk is probably bad"))))
		m.Stop()
		cfg.Storage.MaxRepairs++
		w.Expect(startReady(t, cfg).get(t, "k19")).To(Equal("second"))
	})
}

func TestScrubHealsTheWALOfAFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		i := (c.awaitLeader(t) + 1) % 3
		for n := range 20 {
			c.members[i].put(t, fmt.Sprint("k", n), "value")
		}
		path := zeroWALSector(t, c.cfgs[i])
		w.Expect(c.members[i].scrubber.Pass(soonCtx(t))).To(Succeed())
		w.Expect(path).NotTo(BeAnExistingFile())
		c.stop(i)
		c.start(t, i)
		w.Expect(c.members[i].Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		w.Expect(filepath.Glob(filepath.Join(c.cfgs[i].MemberDir(), "damaged", "*"))).To(HaveLen(1), "the start needed no repair")
	})
}

func TestScrubWaitsForSpaceToHealTheWAL(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		startReady(t, cfg).Stop()
		cfg.Storage.ScrubInterval = 100 * time.Millisecond
		disk := vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpPreallocate, Name: "*.tmp", Err: syscall.ENOSPC})
		repairs, fatal := new(repair.Tracker), make(chan error, 1)
		m := startWith(t, Options{Config: cfg, Repairs: repairs, FS: disk, WALSegmentBytes: 64 << 10, Fatal: func(err error) { fatal <- err }})
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		for i := range 20 {
			m.put(t, fmt.Sprint("k", i), "value")
		}
		zeroWALSector(t, cfg)
		w.Eventually(repairs.Status, soon).Should(HaveField("Found", Not(BeEmpty())))
		w.Consistently(fatal, never).ShouldNot(Receive())
		m.put(t, "k", "while full")

		disk.Heal()
		w.Eventually(func() uint64 { return repairs.Status().Repaired[damage.WAL] }, soon).Should(BeEquivalentTo(1))
		m.Stop()
		w.Expect(startReady(t, cfg).get(t, "k")).To(Equal("while full"))
	})
}

func TestSnapshotWaitsForSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		disk := vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpWrite, Name: "*.snap.part", Err: syscall.ENOSPC})
		fatal := make(chan error, 1)
		m := startWith(t, Options{Config: singleConfig(t), DataFS: disk, Fatal: func(err error) { fatal <- err }})
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		m.Snapshots.Force()
		m.put(t, "k", "v")
		w.Consistently(fatal, never).ShouldNot(Receive())
		m.put(t, "k", "while full")
		w.Expect(m.lastSnapshot()).To(BeZero())
		disk.Heal()
		w.Eventually(m.lastSnapshot, soon).ShouldNot(BeZero())
	})
}
