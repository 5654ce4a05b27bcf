package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"quoin.dev/pkg/vfs/vfstest"
)

// scope is a set of files. Each includes the previous one.
type scope int

const (
	// walSegments lets every other sync overtake those of the raft log.
	walSegments scope = iota
	// walDirectory includes the lineage files, as if the WAL were on a disk of its own.
	walDirectory
	wholeDisk
)

// stall holds up the syncs of some files.
type stall struct {
	files scope
	// writes also holds up writes, renames and removals, as fsfreeze does. Even a kill then loses what the member has not synced.
	writes bool
	// delay is how long each operation waits; with forever, the files are frozen.
	delay time.Duration
	ended chan struct{}
}

func (s stall) String() string {
	files := [...]string{"WAL segments", "WAL directory", "whole disk"}[s.files]
	return fmt.Sprintf("%s (delay %v, also of writes: %v)", files, s.delay, s.writes)
}

// frozen returns a stall in which no sync of the files completes.
func frozen(files scope) stall { return stall{files: files, writes: rand.IntN(2) == 0, delay: forever} }

func anyScope() scope { return anyOf(walSegments, walDirectory, wholeDisk, wholeDisk) }

// stall starts a stall. Stalls may overlap.
func (d *disk) stall(s stall) (end func()) {
	s.ended = make(chan struct{})
	d.stalls = append(d.stalls, &s)
	return func() {
		d.stalls = slices.DeleteFunc(slices.Clone(d.stalls), func(other *stall) bool { return other == &s })
		close(s.ended)
	}
}

// awaitStalls waits for the stalls that hold up a sync or a write. file is the smallest scope that includes its file.
func (d *disk) awaitStalls(file scope, write bool) {
	for _, s := range d.stalls {
		if file <= s.files && (s.writes || !write) {
			select {
			case <-s.ended:
			case <-time.After(s.delay):
			}
		}
	}
}

// stallRules returns the rules that subject the changes of files to stalls, other than their syncs.
func (d *disk) stallRules(pattern string, file scope) (rules []vfstest.Rule) {
	for _, op := range []vfstest.Op{vfstest.OpWrite, vfstest.OpTruncate, vfstest.OpPreallocate, vfstest.OpRename, vfstest.OpRemove, vfstest.OpMkdir} {
		rules = append(rules, vfstest.Rule{Op: op, Name: pattern, Do: func() { d.awaitStalls(file, true) }})
	}
	return rules
}

// freeze returns a fault that freezes some files.
func freeze(files scope) func(*machine, injection) {
	return func(m *machine, s injection) {
		defer m.disk.stall(frozen(files))()
		time.Sleep(s.duration)
	}
}
