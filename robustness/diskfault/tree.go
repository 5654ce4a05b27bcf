//go:build linux

package diskfault

import (
	"path"
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node is a file or directory that the kernel has looked up. Its node ID is the number of the backing inode. The node holds that inode
// open, so that the number is not reused.
type node struct {
	id   uint64
	ino  uint64
	kind uint32 // file type bits of the mode
	fd   int    // opened with O_PATH, so not usable for I/O

	// tree.mu guards the fields below.
	lookups uint64
	parent  *node // nil for the root
	name    string
}

// tree holds the nodes. The mutex guards the map, and the lookup count, parent and name of each node.
type tree struct {
	mu    sync.Mutex
	nodes map[uint64]*node
	root  *node
}

func (t *tree) open(dir string) error {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	var st syscall.Stat_t
	if err := syscall.Fstat(fd, &st); err != nil {
		return err
	}
	t.root = &node{id: fuse.FUSE_ROOT_ID, ino: st.Ino, kind: st.Mode & syscall.S_IFMT, fd: fd, lookups: 1}
	t.nodes = map[uint64]*node{fuse.FUSE_ROOT_ID: t.root}
	return nil
}

func (t *tree) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		_ = unix.Close(n.fd)
	}
	t.nodes = nil
}

// get returns the node with the given ID. The kernel only uses IDs that it has not forgotten, so the node exists.
func (t *tree) get(id uint64) *node {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nodes[id]
}

// lookup resolves a name in a directory, and fills in the reply to the kernel.
func (t *tree) lookup(dir *node, name string, out *fuse.EntryOut) (*node, error) {
	fd, err := unix.Openat(dir.fd, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	var st syscall.Stat_t
	if err := syscall.Fstat(fd, &st); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	n := t.register(fd, &st, dir, name)
	out.NodeId, out.Generation = n.id, 1
	out.FromStat(&st)
	return n, nil
}

// register returns the node of an inode, creating it if necessary, and increments its lookup count. It takes ownership of fd.
func (t *tree) register(fd int, st *syscall.Stat_t, dir *node, name string) *node {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[st.Ino]
	if n == nil {
		n = &node{id: st.Ino, ino: st.Ino, kind: st.Mode & syscall.S_IFMT, fd: fd}
		t.nodes[n.id] = n
	} else {
		_ = unix.Close(fd)
	}
	n.lookups++
	n.parent, n.name = dir, name
	return n
}

func (t *tree) forget(id, lookups uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[id]
	if n == nil || n == t.root {
		return
	}
	if n.lookups -= min(lookups, n.lookups); n.lookups == 0 {
		delete(t.nodes, id)
		_ = unix.Close(n.fd)
	}
}

// moved updates the parent and name of a node after a rename.
func (t *tree) moved(from *node, name string, to *node, newName string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		if n.parent == from && n.name == name {
			n.parent, n.name = to, newName
		}
	}
}

// path returns the path of n, joined with name if that is not empty, relative to the mountpoint. For a node with several hard links, it
// uses the name that was seen last.
func (t *tree) path(n *node, name string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for range maxDepth {
		if n.parent == nil {
			break
		}
		name = path.Join(n.name, name)
		n = n.parent
	}
	return name
}

// maxDepth bounds the walk to the root. Parent pointers may be stale after a power cut has restored an older tree, until the kernel looks
// the nodes up again.
const maxDepth = 64
