//go:build linux

package diskfault

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// names is the undo journal of unsynced directory changes.
//
// An inode that loses a name is kept in the aside directory under its inode number, so that the name can be restored. A file gets a hard
// link there, and a directory, which must be empty, is moved there. The mutex guards all fields. It is held across calls to the backing
// directory, so that the journal has the changes in the order in which they happened.
type names struct {
	budget *budget
	space  *space

	mu      sync.Mutex
	path    string
	aside   int // descriptor of the aside directory
	changes []dirChange
	dirs    map[uint64]int // descriptors of the changed directories, by inode number
}

// dirChange is one directory change, which a power cut undoes atomically.
type dirChange struct{ entries []entry }

// entry is the state of a directory entry before a change.
type entry struct {
	dir    uint64
	name   string
	before *inode // nil if the entry did not exist
}

// inode identifies a file or a directory.
type inode struct {
	ino     uint64
	dir     bool
	removed bool // set for a directory that was removed
}

const (
	nameBytes  = 256     // memory cost of a directory change
	namesLimit = 1 << 12 // maximum number of journaled changes; each directory sync scans all of them
)

func openNames(path string, b *budget, s *space) (*names, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	fd, err := unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	n := &names{budget: b, space: s, path: path, aside: fd, dirs: map[uint64]int{}}
	return n, n.clear()
}

func (n *names) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.clear()
	return errors.Join(err, unix.Close(n.aside), os.Remove(n.path))
}

// clear discards the journal, which makes the current state durable.
func (n *names) clear() error {
	n.budget.release(int64(len(n.changes)) * nameBytes)
	n.changes = nil
	return n.prune()
}

// prune closes the directory descriptors and deletes the aside entries that no change refers to.
func (n *names) prune() error {
	needed, dirs := map[string]bool{}, map[uint64]bool{}
	for _, c := range n.changes {
		for _, e := range c.entries {
			dirs[e.dir] = true
			if e.before != nil {
				needed[asideName(e.before.ino)] = true
			}
		}
	}
	for ino, fd := range n.dirs {
		if !dirs[ino] {
			_ = unix.Close(fd)
			delete(n.dirs, ino)
		}
	}
	entries, err := os.ReadDir(n.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !needed[e.Name()] {
			err = errors.Join(err, os.RemoveAll(n.path+"/"+e.Name()))
		}
	}
	return err
}

func asideName(ino uint64) string { return strconv.FormatUint(ino, 10) }

// record journals a change. If that exceeds the memory budget or namesLimit, it treats all changes as synced.
func (n *names) record(entries ...entry) error {
	n.changes = append(n.changes, dirChange{entries})
	if n.budget.reserve(nameBytes) && len(n.changes) <= namesLimit {
		return nil
	}
	return n.clear()
}

// markDurable makes a directory's entries durable, along with the changes that they depend on: earlier changes in the other directory of a
// cross-directory rename, and in directories that were removed.
func (n *names) markDurable(dir uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	durable := map[uint64]bool{dir: true}
	var pending []dirChange
	for _, c := range slices.Backward(n.changes) {
		if !slices.ContainsFunc(c.entries, func(e entry) bool { return durable[e.dir] }) {
			pending = append(pending, c)
			continue
		}
		for _, e := range c.entries {
			durable[e.dir] = true
			if e.before != nil && e.before.removed {
				durable[e.before.ino] = true
			}
		}
	}
	slices.Reverse(pending)
	n.budget.release(int64(len(n.changes)-len(pending)) * nameBytes)
	n.changes = pending
	return n.prune()
}

// markAllDurable makes all directory changes durable.
func (n *names) markAllDurable() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.changes) == 0 {
		return nil
	}
	return n.clear()
}

// entry captures the current state of a directory entry. If the entry is a file, it also links the file into the aside directory.
func (n *names) entry(dir *node, name string) (e entry, st *syscall.Stat_t, err error) {
	if _, ok := n.dirs[dir.ino]; !ok {
		fd, err := unix.FcntlInt(uintptr(dir.fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return entry{}, nil, err
		}
		n.dirs[dir.ino] = fd
	}
	e = entry{dir: dir.ino, name: name}
	st, err = statAt(dir.fd, name)
	if errors.Is(err, unix.ENOENT) {
		return e, nil, nil
	}
	if err != nil {
		return entry{}, nil, err
	}
	e.before = &inode{ino: st.Ino, dir: st.Mode&syscall.S_IFMT == syscall.S_IFDIR}
	if !e.before.dir {
		err = unix.Linkat(dir.fd, name, n.aside, asideName(st.Ino), 0)
		if err != nil && !errors.Is(err, unix.EEXIST) {
			return entry{}, nil, err
		}
		st, err = statAt(dir.fd, name)
	}
	return e, st, err
}

// unlinked accounts for the removal of a link to a file. If only the link in the aside directory remains, the file's space counts as free.
func (n *names) unlinked(st *syscall.Stat_t) {
	const removed, aside = 1, 1
	if st.Mode&syscall.S_IFMT == syscall.S_IFREG && st.Nlink == removed+aside {
		n.space.addUsed(-st.Blocks * blockUnit)
	}
}

func statAt(dir int, name string) (*syscall.Stat_t, error) {
	var st unix.Stat_t
	if err := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return nil, err
	}
	return &syscall.Stat_t{Ino: st.Ino, Mode: st.Mode, Nlink: st.Nlink, Blocks: st.Blocks}, nil
}
