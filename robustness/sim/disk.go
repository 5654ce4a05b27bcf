package sim

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/wal"
)

const (
	walDir      = "/wal"
	sectorBytes = 512
)

// disk is the storage of one machine.
//
// The WAL is on a vfstest.Mem, which models what survives a power loss. bbolt maps its file into memory, so the database and the snapshots are
// real files. Their system calls are intercepted instead: each pwrite saves the old sectors until the next sync, and a power loss restores
// some of them. A vfstest.Volatile undoes the other unsynced changes of real files: creations, appends, renames and removals.
type disk struct {
	volume
	data     *vfstest.Volatile
	unsynced map[uint64]*undoLog // by inode
	received map[uint64]bool     // the indexes of the snapshots that leaders have sent
	// syncedSizes holds, by inode, the size at the last sync of each real file that has no undoLog.
	syncedSizes map[uint64]int64

	syncTime            time.Duration
	syncDelay           time.Duration // added to every sync, without jitter
	databaseDelay       time.Duration // added to the syncs of bbolt
	databaseFrozenUntil time.Time
	stalls              []*stall
	throttles           []*throttle
	full, failing       int         // number of active faults
	unreadable          damage.Kind // the kind of file whose reads fail intermittently, if any
	powerCuts           int
	segmentSyncs        int // number of WAL segment syncs started
	// While stalling is positive, a sync of a background file lasts until stalledUntil.
	stalling     int
	stalledUntil time.Time
	// syncing, if not nil, is closed at the next sync. Faults wait for it so that they occur while there are unsynced writes.
	syncing chan struct{}
	// marking, if not nil, is closed when the member next changes a marker.
	marking chan struct{}
	// onSetAside, if not nil, runs when the member moves its database aside, into dir.
	onSetAside func(dir string)
}

// undoLog holds the synced contents of the sectors of one file that were overwritten since.
type undoLog struct {
	file    *os.File
	sectors map[int64][]byte // by offset
}

func newDisk(v volume, syncTime time.Duration) *disk {
	data := vfstest.NewVolatile(vfs.OS(), v.dir+".undo")
	return &disk{
		volume: v, data: data, syncTime: syncTime,
		unsynced: map[uint64]*undoLog{}, received: map[uint64]bool{}, syncedSizes: map[uint64]int64{},
	}
}

// mount returns the file system of the WAL for a process.
func (d *disk) mount(p *process) vfs.FS {
	beforeSync := func() error {
		err := p.awaitSync(walDirectory)
		if err != nil {
			d.wal.LoseWrites()
		}
		return err
	}
	beforeSegmentSync := func() {
		d.segmentSyncs++
		p.segmentSyncs++
		d.awaitStalls(walSegments, false)
	}
	var files vfs.FS = throttled{d.wal, d}
	if p.machine.world.setup.NotExt4 {
		files = notExt4{files}
	}
	rules := d.stallRules("", walDirectory)
	for _, segment := range []string{"*.wal", "[01].tmp"} { // an open segment keeps the name under which it was prepared
		rules = append(rules, d.stallRules(segment, walSegments)...)
		rules = append(rules, vfstest.Rule{Op: vfstest.OpSync, Name: segment, Do: beforeSegmentSync})
	}
	return vfstest.NewFault(files, append(rules,
		vfstest.Rule{Op: vfstest.OpSync, Fail: beforeSync},
		vfstest.Rule{Op: vfstest.OpSyncDir, Fail: func() error { return p.awaitSync(walDirectory) }},
		vfstest.Rule{Op: vfstest.OpWrite, Fail: p.checkSpace}, vfstest.Rule{Op: vfstest.OpPreallocate, Fail: p.checkSpace},
		vfstest.Rule{Op: vfstest.OpRead, Fail: func() error { return p.checkReadable(damage.WAL) }})...)
}

func (p *process) checkReadable(kind damage.Kind) error {
	if p.machine.disk.unreadable != kind || rand.IntN(4) > 0 {
		return nil
	}
	p.diskFailed = true
	return syscall.EIO
}

// BeforePread fails reads of the real files.
func (p *process) BeforePread() error { return p.checkReadable(damage.Database) }

func (p *process) checkSpace() error {
	if p.machine.disk.full == 0 {
		return nil
	}
	p.diskFailed = true
	return syscall.ENOSPC
}

// awaitSync takes as long as a sync, and returns its result.
func (p *process) awaitSync(file scope) error {
	d := p.machine.disk
	if d.syncing != nil {
		close(d.syncing)
		d.syncing = nil
	}
	time.Sleep(around(d.syncTime) + d.syncDelay)
	d.awaitStalls(file, false)
	if d.failing == 0 || rand.IntN(3) > 0 {
		return nil
	}
	p.diskFailed = true
	return syscall.EIO
}

// awaitUnsynced waits briefly for a sync to start.
func (d *disk) awaitUnsynced() {
	if d.syncing == nil {
		d.syncing = make(chan struct{})
	}
	select {
	case <-d.syncing:
	case <-time.After(200 * time.Millisecond):
	}
}

func inodeOf(fd int) uint64 {
	var stat syscall.Stat_t
	must(syscall.Fstat(fd, &stat))
	return stat.Ino
}

// BeforePwrite saves the sectors that are about to be overwritten.
func (p *process) BeforePwrite(fd, bytes int, offset int64) error {
	p.machine.disk.awaitStalls(wholeDisk, true)
	if err := p.checkSpace(); err != nil {
		return err
	}
	d, inode := p.machine.disk, inodeOf(fd)
	undo := d.unsynced[inode]
	if undo == nil {
		file, err := os.OpenFile(fmt.Sprint("/proc/self/fd/", fd), os.O_RDWR, 0)
		must(err)
		undo = &undoLog{file: file, sectors: map[int64][]byte{}}
		d.unsynced[inode] = undo
	}
	end := offset + int64(bytes)
	offset -= offset % sectorBytes
	old := make([]byte, (end-offset+sectorBytes-1)/sectorBytes*sectorBytes)
	_, err := undo.file.Seek(offset, io.SeekStart) // a pread would be subject to faults
	must(err)
	if _, err := io.ReadFull(undo.file, old); !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		must(err)
	}
	for sector := range slices.Chunk(old, sectorBytes) {
		if undo.sectors[offset] == nil {
			undo.sectors[offset] = sector
		}
		offset += sectorBytes
	}
	return nil
}

// BeforeSync makes the writes to a file durable.
func (p *process) BeforeSync(fd int) error {
	d := p.machine.disk
	if d.stalling > 0 && isBackgroundFile(fd) {
		time.Sleep(time.Until(d.stalledUntil))
	}
	undo := d.unsynced[inodeOf(fd)]
	if undo == nil {
		d.transfer(d.growth(fd))
		return p.awaitSync(wholeDisk)
	}
	time.Sleep(max(d.databaseDelay, time.Until(d.databaseFrozenUntil)))
	d.transfer(int64(len(undo.sectors)) * sectorBytes)
	err := p.awaitSync(wholeDisk)
	if err == nil {
		clear(undo.sectors)
	}
	return err
}

// isBackgroundFile reports whether a member can commit to its database without syncing this real file.
func isBackgroundFile(fd int) bool {
	path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
	must(err)
	name := filepath.Base(path)
	return name != "db" && name != "db.sums"
}

// losePower drops a random share of the unsynced writes. The process must be dead.
func (d *disk) losePower() {
	d.powerCuts++
	share := rand.IntN(4)
	keep := func() bool { return rand.IntN(3) < share }
	d.wal = d.wal.PowerCut(keep)
	for _, inode := range slices.Sorted(maps.Keys(d.unsynced)) {
		undo := d.unsynced[inode]
		for _, offset := range slices.Sorted(maps.Keys(undo.sectors)) {
			if !keep() {
				_, err := undo.file.WriteAt(undo.sectors[offset], offset)
				must(err)
			}
		}
		clear(undo.sectors)
	}
	lost, err := d.data.PowerCut(keep)
	must(err)
	countLost(lost)
}

// releaseLocks does what the kernel does when a process exits. The descriptors of a killed process are still open in ours.
func (d *disk) releaseLocks() {
	d.wal.Kill()
	descriptors, err := os.ReadDir("/proc/self/fd")
	must(err)
	for _, entry := range descriptors {
		if path, err := os.Readlink("/proc/self/fd/" + entry.Name()); err == nil && strings.Contains(path+"/", "/"+filepath.Base(d.dir)+"/") {
			fd, err := strconv.Atoi(entry.Name())
			must(err)
			must(syscall.Flock(fd, syscall.LOCK_UN))
		}
	}
}

// hasEntries reports whether the member has ever received a log entry or a snapshot.
func (d *disk) hasEntries() (found bool) {
	_, _ = wal.Records(walDir, wal.Options{FS: d.wal}, func(r wal.Record) error { // a missing log has none
		found = found || r.Entry != nil || r.HardState.GetCommit() > 0
		return nil
	})
	return found
}

// exportWAL copies the WAL into the data directory, which the checks and quoinutl can then read.
func (d *disk) exportWAL() {
	segments, _ := d.wal.ReadDir(walDir) // a member that never started has none
	to := filepath.Join(d.dir, "member", "wal")
	must(os.MkdirAll(to, 0o700))
	for _, segment := range segments {
		if filepath.Ext(segment.Name()) == ".wal" {
			data, err := vfs.ReadFile(d.wal, filepath.Join(walDir, segment.Name()))
			must(err)
			must(os.WriteFile(filepath.Join(to, segment.Name()), data, 0o600))
		}
	}
}
