package vfstest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"quoin.dev/pkg/vfs"
)

// Volatile changes real files, and remembers how to undo what is not synced. It simulates a power loss where Mem cannot, because other
// code opens or maps the same files directly. Names must be all absolute or all relative.
//
// It loses creations, renames and removals, and what was appended to a file that was opened with os.O_CREATE. Overwrites and truncations
// are durable at once. A rename is atomic, and a sync of either directory makes it durable. A change survives only together with the
// earlier changes of the same directory, and of the paths above and below it.
type Volatile struct {
	next    vfs.FS
	scratch string

	mu      sync.Mutex // guards the fields below; held across changes, so that they are recorded in order, but not across syncs
	changes []*change  // oldest first
	files   []*volatileFile
	names   int // used in scratch
}

// change is an unsynced change of directory entries.
type change struct {
	paths []string
	saved string // the name in the scratch directory of what was replaced or removed at paths[0], or ""
	undo  func() error
}

// NewVolatile wraps next, which must be OS or wrap it. Replaced and removed files are kept in the directory scratch, which is created
// when needed. It must be on the same device, and that must support hard links.
func NewVolatile(next vfs.FS, scratch string) *Volatile {
	return &Volatile{next: next, scratch: scratch}
}

// save links or moves name into the scratch directory.
func (v *Volatile) save(name string, how func(from, to string) error) (saved string, err error) {
	if err := os.MkdirAll(v.scratch, 0o700); err != nil {
		return "", err
	}
	v.names++
	saved = filepath.Join(v.scratch, strconv.Itoa(v.names))
	return saved, how(name, saved)
}

// replace runs and records an operation that replaces or removes the file or empty directory at c.paths[0], if there is one.
func (v *Volatile) replace(c *change, operation func() error) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if info, err := os.Lstat(c.paths[0]); err == nil {
		how := os.Link
		if info.IsDir() {
			how = func(_, to string) error { return os.Mkdir(to, info.Mode()) }
		}
		if c.saved, err = v.save(c.paths[0], how); err != nil {
			return err
		}
	}
	if err := operation(); err != nil {
		return errors.Join(err, os.RemoveAll(c.saved))
	}
	v.changes = append(v.changes, c)
	return nil
}

func (v *Volatile) recordCreation(name string) {
	v.changes = append(v.changes, &change{paths: []string{name}, undo: func() error { return os.RemoveAll(name) }})
}

func isMissing(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// Rename implements FS.
func (v *Volatile) Rename(oldName, newName string) error {
	c := &change{paths: []string{newName, oldName}, undo: func() error { return os.Rename(newName, oldName) }}
	return v.replace(c, func() error { return v.next.Rename(oldName, newName) })
}

// Remove implements FS.
func (v *Volatile) Remove(name string) error {
	return v.replace(&change{paths: []string{name}}, func() error { return v.next.Remove(name) })
}

// RemoveAll implements FS. A power loss restores all of the tree or none.
func (v *Volatile) RemoveAll(name string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	saved, err := v.save(name, v.next.Rename)
	if err == nil {
		v.changes = append(v.changes, &change{paths: []string{name}, saved: saved})
	}
	return vfs.IgnoreNotExist(err)
}

// MkdirAll implements FS.
func (v *Volatile) MkdirAll(name string, perm fs.FileMode) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	top := ""
	for dir := name; dir != top && isMissing(dir); dir = filepath.Dir(dir) {
		top = dir
	}
	err := v.next.MkdirAll(name, perm)
	if err == nil && top != "" {
		v.recordCreation(top)
	}
	return err
}

// ReadDir implements FS.
func (v *Volatile) ReadDir(name string) ([]fs.DirEntry, error) { return v.next.ReadDir(name) }

// Stat implements FS.
func (v *Volatile) Stat(name string) (fs.FileInfo, error) { return v.next.Stat(name) }

// SyncDir implements FS. It does not cover the changes that are made while it runs.
func (v *Volatile) SyncDir(name string) error {
	v.mu.Lock()
	before := slices.Clone(v.changes)
	v.mu.Unlock()
	if err := v.next.SyncDir(name); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	anyEntry := filepath.Join(name, "*")
	return v.commit(func(c *change) bool { return slices.Contains(before, c) && c.precedes(anyEntry) })
}

// precedes reports whether a later change of path can only be durable if c is.
func (c *change) precedes(path string) bool {
	below := func(a, b string) bool { return strings.HasPrefix(a, b+string(filepath.Separator)) }
	path = filepath.Clean(path)
	return slices.ContainsFunc(c.paths, func(own string) bool {
		own = filepath.Clean(own)
		return filepath.Dir(own) == filepath.Dir(path) || below(own, path) || below(path, own)
	})
}

// commit makes the chosen changes durable, and those that precede them.
func (v *Volatile) commit(chosen func(*change) bool) (err error) {
	var durable []string
	for i, c := range slices.Backward(v.changes) {
		if slices.ContainsFunc(durable, c.precedes) || chosen(c) {
			durable, v.changes = append(durable, c.paths...), slices.Delete(v.changes, i, i+1)
			err = errors.Join(err, os.RemoveAll(c.saved))
		}
	}
	return err
}

// Flush makes everything durable, as the kernel does after a while.
func (v *Volatile) Flush() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := v.commit(func(*change) bool { return true })
	for _, f := range v.files {
		size, statErr := f.size()
		f.syncedBytes, err = size, errors.Join(err, statErr)
	}
	return err
}

// PowerCut undoes unsynced changes in place, and returns their paths. keep decides whether each survives; nil drops them all. Files that
// are open must not be written again.
func (v *Volatile) PowerCut(keep func() bool) (lost []string, err error) {
	if keep == nil {
		keep = func() bool { return false }
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range v.files {
		size, cutErr := f.size()
		if size > f.syncedBytes && !keep() {
			if keep() { // a torn write
				f.syncedBytes += (size - f.syncedBytes) / 2
			}
			lost, cutErr = append(lost, f.Name()), os.Truncate(f.link, f.syncedBytes)
		}
		err = errors.Join(err, cutErr, os.Remove(f.link))
	}
	err = errors.Join(err, v.commit(func(*change) bool { return keep() }))
	for _, c := range slices.Backward(v.changes) {
		if c.undo != nil {
			err = errors.Join(err, vfs.IgnoreNotExist(c.undo())) // other code may have removed the file
		}
		if c.saved != "" {
			err = errors.Join(err, os.Rename(c.saved, c.paths[0]))
		}
		lost = append(lost, c.paths...)
	}
	v.files, v.changes = nil, nil
	return lost, err
}
