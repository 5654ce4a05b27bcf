package member

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/safety/repair"
)

// canary is the value that the repair tests corrupt on disk.
const canary = "a value that no other bytes resemble"

// smallSegments keeps the WAL files of these tests quick to read and copy.
const smallSegments = 64 << 10

func repairOptions(t *testing.T, cfg *config.Config) Options {
	return withDefaults(t, Options{Config: cfg, Repairs: new(repair.Tracker), Context: t.Context(), WALSegmentBytes: smallSegments})
}

// withSnapshots makes a member take snapshots, so that its WAL does not simply replace a database.
func withSnapshots(cfg *config.Config) {
	cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries, cfg.Storage.MaxRepairs = 10, 5, 100
}

// repairing is a start that may wait for peers.
type repairing struct {
	*repair.Tracker
	cancel func()
	result chan error
}

// startRepairing starts a member in the background. c.members has it once the result is received.
func (c *trio) startRepairing(t *testing.T, i int) repairing {
	o := repairOptions(t, c.cfgs[i])
	r := repairing{Tracker: o.Repairs, result: make(chan error, 1)}
	o.Context, r.cancel = context.WithCancel(t.Context())
	var m *Member
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var err error
		if m, err = Start(o); err == nil {
			c.attach(i, m)
		}
		r.result <- err
	}()
	t.Cleanup(func() {
		if <-ended; m != nil {
			m.Stop()
		}
	})
	return r
}

func (r repairing) wait(t *testing.T) (err error) {
	t.Helper()
	NewWithT(t).Eventually(r.result, soon).Should(Receive(&err))
	return err
}

func (r repairing) waitingFor() string {
	if p := r.Status().Current; p != nil {
		return p.WaitingFor
	}
	return ""
}

// startSmall starts members with small segments, and waits until they serve.
func (c *trio) startSmall(t *testing.T, ids ...int) {
	t.Helper()
	for _, i := range ids {
		noError(t, c.startRepairing(t, i).wait(t))
	}
	for _, i := range ids {
		NewWithT(t).Eventually(c.members[i].Ready(), soon).Should(BeClosed())
	}
}

// canaryTrio returns a running cluster in which every member has a snapshot, and has the canary value under the key "a".
func canaryTrio(t *testing.T) *trio {
	t.Helper()
	c := newTrio(t, withSnapshots)
	c.startSmall(t, 0, 1, 2)
	c.fill(t, 0)
	return c
}

// fill writes through one member until all that run have a new snapshot. Its last write is the canary value.
func (c *trio) fill(t *testing.T, through int) {
	t.Helper()
	before := c.members[through].Store.Applied.Load()
	for n := range 12 {
		c.members[through].put(t, "filler", fmt.Sprint(n))
	}
	c.members[through].put(t, "a", canary)
	for i, m := range c.members {
		if c.ports[i].handler.Load() != nil {
			noError(t, m.ReadIndex(t.Context()))
			NewWithT(t).Eventually(m.lastSnapshot, soon).Should(BeNumerically(">", before))
		}
	}
}

// flipCanary flips a bit in every copy of the canary value in a file.
func flipCanary(t *testing.T, path string) {
	t.Helper()
	overwriteText(t, path, canary, string(flipped([]byte(canary))))
}

func flipped(data []byte) []byte {
	return bytes.ReplaceAll(data, []byte(canary), []byte("c"+canary[1:]))
}

func segmentsOf(cfg *config.Config) []string {
	paths, _ := filepath.Glob(filepath.Join(cfg.WALPath(), "*.wal"))
	return paths
}

func flipDatabase(t *testing.T, cfg *config.Config) { flipCanary(t, dbOf(cfg)) }

func flipWAL(t *testing.T, cfg *config.Config) {
	segments := segmentsOf(cfg)
	flipCanary(t, segments[len(segments)-1])
}

// setAside returns the files with a name that repairs have kept.
func setAside(cfg *config.Config, name string) []string {
	paths, _ := filepath.Glob(filepath.Join(cfg.MemberDir(), "damaged", "*", name))
	return paths
}

// expectRepaired waits until a member serves the same data as another one.
func (c *trio) expectRepaired(t *testing.T, i, like int) {
	t.Helper()
	expectServes(t, c.members[i], "a", canary)
	noError(t, c.members[like].ReadIndex(t.Context()))
	NewWithT(t).Expect(c.members[i].hash(t)).To(Equal(c.members[like].hash(t)))
}

func (m *Member) incarnation() uint64 { return m.Fence.State().Directory.Incarnation }

// fileTimes is changeTimes without the directories, in which a start checks that it can write.
func fileTimes(t *testing.T, cfg *config.Config) map[string]int64 {
	times := changeTimes(t, cfg)
	maps.DeleteFunc(times, func(path string, _ int64) bool {
		info, err := os.Stat(path)
		return err == nil && info.IsDir()
	})
	return times
}

// expectRefusal checks that a start and datadir.Check fail with some texts, and change no file.
func expectRefusal(t *testing.T, cfg *config.Config, wanted ...string) {
	t.Helper()
	w := NewWithT(t)
	before := fileTimes(t, cfg)
	_, checked := datadir.Check(vfs.OS(), cfg)
	for _, text := range wanted {
		w.Expect(fmt.Sprint(checked)).To(ContainSubstring(text))
	}
	w.Expect(startError(t, cfg).Error()).To(Equal(checked.Error()))
	w.Expect(fileTimes(t, cfg)).To(Equal(before))
}
