package sim

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/rare"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/layout"
)

// repairMarkers record the progress of a repair.
var repairMarkers = []layout.Marker{layout.Forget, layout.Rejoin, layout.Finding, layout.Finished}

var (
	rareSnapUndone   = rare.New("sim: a power cut undid a change to a snapshot file, or a rename of the database")
	rareMarkerUndone = rare.New("sim: a power cut undid a change to a marker of a repair")
)

// mountData returns the file system of the data directory. Its syncs reach process.BeforeSync, like those of all real files.
func (d *disk) mountData() vfs.FS {
	announce := func() {
		if d.marking != nil {
			close(d.marking)
			d.marking = nil
		}
	}
	fsys := vfstest.NewFault(receiving{d.data, d}, d.stallRules("", wholeDisk)...)
	for _, marker := range repairMarkers {
		for _, op := range []vfstest.Op{vfstest.OpWrite, vfstest.OpRename, vfstest.OpRemove} {
			fsys.Add(vfstest.Rule{Op: op, Name: string(marker) + "*", Do: announce})
		}
	}
	return fsys
}

// powerCutAtMarker cuts the power for a moment, before one of the next few changes to a marker of a repair is synced. It does nothing if
// that change does not occur in time.
func powerCutAtMarker(m *machine, timeout time.Duration) {
	expired := time.After(timeout)
	for range 1 + rand.IntN(6) {
		m.disk.marking = make(chan struct{})
		select {
		case <-m.disk.marking:
		case <-expired:
			return
		}
	}
	powerCut(m, injection{duration: restartDelay})
}

// countLost records the rare states for the paths whose changes a power cut has undone.
func countLost(paths []string) {
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".part")
		rareSnapUndone.ReachIf(name == layout.DB || strings.Contains(name, ".snap"))
		rareMarkerUndone.ReachIf(slices.Contains(repairMarkers, layout.Marker(name)))
	}
}
