//go:build linux

package diskfault

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// blockUnit is the unit of Stat_t.Blocks, in bytes.
const blockUnit = 512

// space tracks the free space of the disk. The mutex guards all fields.
type space struct {
	mu      sync.Mutex
	limited bool
	left    int64 // free bytes; may be negative because the backing file system rounds allocations up
	total   int64
	id      int // rule ID of the limit
	rules   *rules
}

// Limit sets the disk's free space to freeBytes; 0 simulates a full disk. Removing or truncating files frees space. Limit returns an ID for
// Clear, which removes the limit, and for Bit, which counts the calls that failed with ENOSPC. A new limit replaces the previous one.
func (d *Disk) Limit(freeBytes int64) (id int, err error) {
	used, err := usage(d.options.Backing)
	if err != nil {
		return 0, err
	}
	d.rules.mu.Lock()
	id = d.rules.newID()
	d.rules.mu.Unlock()
	s := &d.space
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limited, s.left, s.total, s.id, s.rules = true, freeBytes, used+freeBytes, id, &d.rules
	return id, nil
}

// clearLimit removes the limit if it has the given ID.
func (s *space) clearLimit(id int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id == id {
		s.limited = false
	}
}

// checkFree returns ENOSPC if fewer than the given number of bytes are free.
func (s *space) checkFree(bytes int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.limited || bytes <= 0 || bytes <= s.left {
		return nil
	}
	s.rules.countHit(s.id)
	return syscall.ENOSPC
}

// addUsed records that bytes were allocated or, if negative, freed.
func (s *space) addUsed(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left -= bytes
}

// free returns the values that statfs reports while there is a limit.
func (s *space) free() (left, total int64, limited bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, s.left), s.total, s.limited
}

// growth returns an upper bound on the space that a write allocates. Unless the file has holes, only the part beyond the allocated size counts.
func growth(st *syscall.Stat_t, at, end int64) int64 {
	if allocated := st.Blocks * blockUnit; allocated >= st.Size {
		return end - max(at, allocated)
	}
	return end - at
}

// usage returns the space allocated to the files under dir.
func usage(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			if os.IsNotExist(err) {
				return nil
			}
			return err
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok && !e.IsDir() {
			bytes += st.Blocks * blockUnit
		}
		return nil
	})
	return bytes, err
}
