package autocluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
)

const removedID = 7

var segmentPath = filepath.Join(vfstest.WALDir, "0.wal")

// readyCluster responds to every request as a cluster with these members and a leader.
type readyCluster []membership.Member

func (c readyCluster) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(w).Encode(Report{State: Running, Ready: true, Size: 5, Members: c})
	return w.Result(), err
}

// agentOn returns the agent of a new process.
func agentOn(t *testing.T, disk *vfstest.Disk, members ...membership.Member) *Agent {
	a := agent(t, "m0", five)
	a.DataDir, a.FS, a.WALDir, a.WALFS = disk.DataDir, disk.FS, vfstest.WALDir, disk.WALFS
	a.Client = &http.Client{Transport: readyCluster(members)}
	return a
}

// removeAndRestart creates a member's files, and interrupts a process that records its removal and prepares the next start. It then
// prepares two more starts, with a power cut between them.
func removeAndRestart(t *testing.T, disk *vfstest.Disk, members ...membership.Member) {
	vfstest.WriteFile(t, disk.FS, layout.DBPath(disk.DataDir), "keys")
	vfstest.WriteFile(t, disk.WALFS, segmentPath, "entries")
	disk.Interrupt(func() error {
		a := agentOn(t, disk, members...)
		a.markRemoved(removedID)
		return a.Prepare(t.Context())
	})
	NewWithT(t).Expect(agentOn(t, disk, members...).Prepare(t.Context())).To(Succeed())
	disk.PowerCut()
	NewWithT(t).Expect(agentOn(t, disk, members...).Prepare(t.Context())).To(Succeed())
}

func expectFilesInPlace(w *WithT, disk *vfstest.Disk) {
	w.Expect(layout.Removed.Path(layout.MemberDir(disk.DataDir))).NotTo(BeAnExistingFile())
	w.Expect(os.ReadFile(layout.DBPath(disk.DataDir))).To(BeEquivalentTo("keys"))
	w.Expect(vfs.ReadFile(disk.WALFS, segmentPath)).To(BeEquivalentTo("entries"))
}

func TestInterruptedRemovalSetsAllFilesAsideOrNone(t *testing.T) {
	moved := 0
	vfstest.Each(t, func(t *testing.T, disk *vfstest.Disk) {
		w := NewWithT(t)
		removeAndRestart(t, disk)
		old, _ := filepath.Glob(filepath.Join(disk.DataDir, layout.RemovedPrefix+"*"))
		if len(old) == 0 { // the member starts, and learns of its removal again
			expectFilesInPlace(w, disk)
			return
		}
		moved++
		w.Expect(os.ReadDir(disk.DataDir)).To(HaveLen(1))
		w.Expect(disk.WALFS.ReadDir(vfstest.WALDir)).To(BeEmpty())
		w.Expect(os.ReadFile(filepath.Join(old[0], layout.Snap, layout.DB))).To(BeEquivalentTo("keys"))
		w.Expect(os.ReadFile(filepath.Join(old[0], layout.WAL, "0.wal"))).To(BeEquivalentTo("entries"))
	})
	NewWithT(t).Expect(moved).NotTo(BeZero())
}

func TestMemberThatIsStillListedKeepsItsFiles(t *testing.T) {
	vfstest.Each(t, func(t *testing.T, disk *vfstest.Disk) {
		removeAndRestart(t, disk, membership.Member{ID: removedID})
		expectFilesInPlace(NewWithT(t), disk)
	})
}
