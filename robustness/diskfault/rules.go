//go:build linux

package diskfault

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Op is a type of file system call.
type Op string

// The types of calls. Look covers all calls that only query names, attributes or free space. There is no Op for close: it never fails or
// blocks, so that a process can exit regardless of the state of the disk.
const (
	Any      Op = ""
	Look     Op = "look"
	Open     Op = "open"
	Create   Op = "create"
	Read     Op = "read"
	Write    Op = "write"
	Fsync    Op = "fsync"    // of a file
	FsyncDir Op = "fsyncdir" // of a directory
	Resize   Op = "resize"
	Allocate Op = "allocate"
	Rename   Op = "rename"
	Remove   Op = "remove" // of a file or a directory
	Link     Op = "link"   // hard or symbolic
	Mkdir    Op = "mkdir"
	Attr     Op = "attr" // a change of mode, owner or times
)

// Rule describes a disk fault. The zero values of Op and Path match all calls.
type Rule struct {
	Op Op
	// Path is a path.Match pattern for the trailing elements of the path: "*.wal" matches such a file in any directory, and "snap/db"
	// matches db in any directory named snap. A rename matches by its old name.
	Path string
	// After is the number of matching calls that pass before the rule takes effect. Times is the number that it then affects; 0 means all.
	After, Times int
	// Bytes restricts the rule to file syncs that cover at least this many unsynced bytes.
	Bytes int64

	// Delay delays the call. Freeze blocks it until the rule is cleared.
	Delay  time.Duration
	Freeze bool
	// Err, if set, fails the call without executing it.
	Err syscall.Errno
	// Drop makes an Fsync that fails with Err behave as in a real kernel: the earlier writes stay visible and count as written, but they
	// have not reached the disk, and a later sync does not persist them.
	Drop bool
}

// rules is the set of active rules. The mutex guards all fields except nonEmpty.
type rules struct {
	mu     sync.Mutex
	last   int
	active []*activeRule
	hits   map[int]int // number of affected calls by rule ID, including cleared rules

	nonEmpty atomic.Bool // lets calls skip the mutex in the common case that there are no rules
}

type activeRule struct {
	Rule
	id, seen int
	cleared  chan struct{}
}

// Set activates a rule and returns its ID. It panics if the pattern is malformed.
func (d *Disk) Set(r Rule) int {
	if _, err := path.Match(r.Path, ""); err != nil {
		panic(fmt.Sprintf("diskfault: invalid rule pattern %q: %v", r.Path, err))
	}
	return d.rules.add(r)
}

// Clear deactivates a rule or a limit, and wakes the calls that it blocks. It ignores an ID that is unknown or already cleared.
func (d *Disk) Clear(id int) {
	d.rules.remove(id)
	d.space.clearLimit(id)
}

// Bit returns the number of calls that a rule or a limit has affected. The count remains available after Clear.
func (d *Disk) Bit(id int) int {
	d.rules.mu.Lock()
	defer d.rules.mu.Unlock()
	return d.rules.hits[id]
}

func (r *rules) add(rule Rule) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := r.newID()
	r.active = append(r.active, &activeRule{Rule: rule, id: id, cleared: make(chan struct{})})
	r.nonEmpty.Store(true)
	return id
}

// newID allocates a rule ID. The caller holds mu.
func (r *rules) newID() int {
	if r.hits == nil {
		r.hits = map[int]int{}
	}
	r.last++
	r.hits[r.last] = 0
	return r.last
}

func (r *rules) remove(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.active, func(a *activeRule) bool { return a.id == id })
	if i < 0 {
		return
	}
	close(r.active[i].cleared)
	r.active = slices.Delete(r.active, i, i+1)
	r.nonEmpty.Store(len(r.active) > 0)
}

// triggered returns the rules that affect a call, and increments their hit counts.
func (r *rules) triggered(c call) (list []*activeRule) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.active {
		if a.Op != Any && a.Op != c.op || c.bytes < a.Bytes || !matches(a.Path, c.path) {
			continue
		}
		a.seen++
		if a.seen > a.After && (a.Times == 0 || a.seen <= a.After+a.Times) {
			r.hits[a.id]++
			list = append(list, a)
		}
	}
	return list
}

func (r *rules) countHit(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hits[id]++
}

// matches reports whether pattern matches the trailing elements of a path.
func matches(pattern, name string) bool {
	if pattern == "" {
		return true
	}
	elements := strings.Split(name, "/")
	n := strings.Count(pattern, "/") + 1
	if n > len(elements) {
		return false
	}
	ok, err := path.Match(pattern, strings.Join(elements[len(elements)-n:], "/"))
	return ok && err == nil
}
