//go:build linux

package diskfault

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
)

// contents tracks the files that are open for writing or have unsynced changes. The mutex guards list, and is acquired before content.mu.
type contents struct {
	budget *budget
	space  *space

	mu   sync.Mutex
	list []*content
}

// acquire returns the content of a file for writing. The caller must call release when it has finished.
func (l *contents) acquire(ino uint64, fd int) (*content, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.list {
		if c.ino == ino {
			c.users++
			return c, nil
		}
	}
	file, err := os.OpenFile(fdPath(fd), os.O_RDWR, 0)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	c := &content{ino: ino, budget: l.budget, space: l.space, file: file, users: 1}
	l.list = append(l.list, c)
	return c, nil
}

func (l *contents) release(c *content) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.users--
	l.pruneLocked(c)
}

// find returns the content of a file, or nil if the file is not tracked.
func (l *contents) find(ino uint64) *content {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.list {
		if c.ino == ino {
			return c
		}
	}
	return nil
}

// prune stops tracking c if it has no users and no unsynced changes.
func (l *contents) prune(c *content) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pruneLocked(c)
}

func (l *contents) pruneLocked(c *content) {
	if c.users > 0 || !c.clean() {
		return
	}
	if i := slices.Index(l.list, c); i >= 0 {
		l.list = slices.Delete(l.list, i, i+1)
		_ = c.file.Close()
	}
}

func (l *contents) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.list {
		_ = c.file.Close()
	}
	l.list = nil
}

// fdPath returns a path that reopens an open file, even if the file was renamed or removed.
func fdPath(fd int) string { return fmt.Sprintf("/proc/self/fd/%d", fd) }
