package member

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"quoin.dev/storage/wal"
)

// hotCopies copies the directories of running members twice, with a write of "b" in between. It then stops all members, and gives each of
// those its first copy, with the files that match its pattern from the second.
func (c *trio) hotCopies(t *testing.T, later ...string) {
	t.Helper()
	copyAll := func() (dirs []string) {
		time.Sleep(3 * time.Second) // until the lineage is saved
		for i := range later {
			noError(t, c.members[i].Store.Flush())
			dirs = append(dirs, t.TempDir())
			copyDir(t, c.cfgs[i].DataDir, dirs[i])
		}
		return dirs
	}
	first := copyAll()
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, first[0], 0, unix.STATX_BTIME, &stat) != nil || stat.Mask&unix.STATX_BTIME == 0 {
		t.Skip("the file system has no creation times")
	}
	c.members[0].put(t, "b", "later")
	second := copyAll()
	c.stopAll()
	for i, patterns := range later {
		for pattern := range strings.FieldsSeq(patterns) {
			paths, _ := filepath.Glob(filepath.Join(second[i], "member", "*", pattern))
			for _, path := range paths {
				copyFile(t, path, first[i]+strings.TrimPrefix(path, second[i]))
			}
		}
		c.cfgs[i].DataDir = first[i]
	}
}

// expectResumed starts all members, and waits until they serve a value for "b".
func (c *trio) expectResumed(t *testing.T, b string) {
	t.Helper()
	for _, r := range []repairing{c.startRepairing(t, 0), c.startRepairing(t, 1), c.startRepairing(t, 2)} {
		NewWithT(t).Eventually(r.result, time.Minute).Should(Receive(BeNil()))
	}
	for _, m := range c.members {
		expectServes(t, m, "a", canary)
		expectServes(t, m, "b", b)
	}
}

func TestCopiesOfRunningMembersResume(t *testing.T) {
	t.Parallel()
	const mark, both = wal.SyncedFile, wal.SyncedFile + " lineage.?"
	for name, tt := range map[string]struct {
		later []string
		torn  int // databases
		b     string
	}{
		"newer marks":        {later: []string{mark, both, both}},
		"newer lineage":      {later: []string{"lineage.?", "lineage.?", "lineage.?"}},
		"newer database":     {later: []string{both, "db", ""}, b: "later"},
		"majority":           {later: []string{mark, both}, b: "later"},
		"torn database":      {later: []string{both, both, both}, torn: 1},
		"all databases torn": {later: []string{"lineage.?", mark, ""}, torn: 3},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := canaryTrio(t)
			if tt.torn == 1 { // so that the WAL cannot replace the database
				c.members[0].put(t, "large", strings.Repeat("x", smallSegments))
				c.fill(t, 0)
			}
			c.hotCopies(t, tt.later...)
			if tt.torn == 1 {
				noError(t, os.Remove(segmentsOf(c.cfgs[0])[0]))
			}
			for i := range tt.torn {
				flipDatabase(t, c.cfgs[i])
			}
			c.expectResumed(t, tt.b)
		})
	}
}

// Member 2 has seen nothing that the copy lacks, so only the copy's own files show the loss.
func TestCopyOfRunningMemberDoesNotElectAStaleOne(t *testing.T) {
	t.Parallel()
	for _, later := range []string{wal.SyncedFile, "lineage.?"} {
		runSimulated(t, later, func(t *testing.T) {
			c := canaryTrio(t)
			c.stop(2)
			c.hotCopies(t, later)
			c.launch(t, 2)
			NewWithT(t).Eventually(c.startRepairing(t, 0).result, time.Minute).Should(Receive(BeNil()))
			time.Sleep(5 * time.Second)
			NewWithT(t).Expect(c.members[2].Node.Leader()).To(BeZero())
			c.launch(t, 1)
			expectServes(t, c.members[0], "b", "later")
		})
	}
}

// stopAfterALaterWrite puts "b" and stops all members. It returns the ends of their WALs before that write, and a directory with their
// databases from then.
func (c *trio) stopAfterALaterWrite(t *testing.T) (ends []int64, databases string) {
	databases = t.TempDir()
	for i, m := range c.members {
		noError(t, m.Store.Flush())
		copyFile(t, dbOf(c.cfgs[i]), filepath.Join(databases, c.cfgs[i].Name))
		ends = append(ends, int64(uint32(m.dir.WAL.Position())))
	}
	c.members[0].put(t, "b", "later")
	time.Sleep(2 * time.Second)
	c.stopAll()
	return ends, databases
}

func TestTruncatedWALsResumeOnlyWithoutAKnownLoss(t *testing.T) {
	t.Parallel()
	for name, truncated := range map[string]int{"one log is left": 2, "none is left": 3} {
		runSimulated(t, name, func(t *testing.T) {
			c := canaryTrio(t)
			ends, databases := c.stopAfterALaterWrite(t)
			for i, cfg := range c.cfgs[:truncated] {
				copyFile(t, filepath.Join(databases, cfg.Name), dbOf(cfg))
				noError(t, os.Truncate(segmentsOf(cfg)[0], ends[i]))
			}
			if truncated < len(c.members) {
				c.expectResumed(t, "later")
				return
			}
			for _, r := range []repairing{c.startRepairing(t, 0), c.startRepairing(t, 1), c.startRepairing(t, 2)} {
				NewWithT(t).Eventually(r.result, time.Minute).Should(Receive(BeNil()))
			}
			time.Sleep(3 * time.Second)
			NewWithT(t).Expect(c.members[0].reasons()).To(ContainElement(MatchError(ContainSubstring("quoinutl recover"))))
		})
	}
}

// The damaged databases are the only copies of "b". `quoinutl salvage` can read them only where they are.
func TestTruncatedWALsDoNotReplaceDamagedDatabases(t *testing.T) {
	t.Parallel()
	for name, staleLineage := range map[string]bool{"after a stop": false, "after a crash before the lineage was saved": true} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			c := canaryTrio(t)
			time.Sleep(2 * time.Second)
			var ends []int64
			var earlier []string
			for i, m := range c.members {
				noError(t, m.Store.Flush())
				ends, earlier = append(ends, int64(uint32(m.dir.WAL.Position()))), append(earlier, t.TempDir())
				copyDir(t, c.cfgs[i].WALPath(), earlier[i])
			}
			c.members[0].put(t, "b", "later")
			time.Sleep(2 * time.Second)
			c.stopAll()
			for i, cfg := range c.cfgs {
				flipDatabase(t, cfg)
				noError(t, os.Truncate(segmentsOf(cfg)[0], ends[i]))
				for _, file := range []string{"lineage.0", "lineage.1"} {
					if staleLineage {
						copyFile(t, filepath.Join(earlier[i], file), filepath.Join(cfg.WALPath(), file))
					}
				}
			}
			repairs := []repairing{c.startRepairing(t, 0), c.startRepairing(t, 1), c.startRepairing(t, 2)}
			time.Sleep(time.Minute)
			for i, r := range repairs {
				w.Expect(setAside(c.cfgs[i], "*")).To(BeEmpty())
				w.Expect(r.waitingFor()).To(Equal("a healthy peer"))
			}
			for _, r := range repairs {
				r.cancel()
				w.Expect(r.wait(t)).To(MatchError(context.Canceled))
			}
		})
	}
}

// Only the damaged database has "b". The peers' intact ones are older, and must not replace it.
func TestOlderDatabaseDoesNotReplaceTheLastCopy(t *testing.T) {
	t.Parallel()
	runSimulated(t, "all WALs are truncated", func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		ends, databases := c.stopAfterALaterWrite(t)
		for i, cfg := range c.cfgs {
			noError(t, os.Truncate(segmentsOf(cfg)[0], ends[i]))
		}
		for _, cfg := range c.cfgs[:2] {
			copyFile(t, filepath.Join(databases, cfg.Name), dbOf(cfg))
		}
		flipDatabase(t, c.cfgs[2])
		older, last := []repairing{c.startRepairing(t, 0), c.startRepairing(t, 1)}, c.startRepairing(t, 2)
		for _, r := range older {
			w.Eventually(r.result, time.Minute).Should(Receive(BeNil()))
		}
		time.Sleep(time.Minute)
		w.Expect(setAside(c.cfgs[2], "*")).To(BeEmpty())
		w.Expect(last.waitingFor()).To(Equal("a healthy peer"))
		last.cancel()
		w.Expect(last.wait(t)).To(MatchError(context.Canceled))
	})
}
