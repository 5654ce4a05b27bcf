//go:build linux

package diskfault

import (
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// content is the data of a file, with an undo journal that leads back to its last synced state.
//
// The mutex guards all fields except users. It is held across calls to the backing file, because the data that a write replaces can only be
// saved reliably if no other write runs concurrently.
type content struct {
	ino    uint64
	budget *budget
	space  *space

	mu      sync.Mutex
	file    *os.File // open for reading and writing
	users   int      // number of open files; guarded by contents.mu
	last    uint64   // sequence number of the latest change
	changes []change // changes since the last sync, oldest first
	lost    []piece  // old data that a power cut restores despite later syncs, because a sync failed; sorted and disjoint
}

// change is one write or one size change.
type change struct {
	number     uint64
	at, end    int64   // the range written; empty for a size change
	before     []piece // the data that it replaced; the gaps were zeros
	sizeBefore int64
	sizeAfter  int64
}

// piece is a range of a file's data.
type piece struct {
	at   int64
	data []byte
}

func (p piece) end() int64 { return p.at + int64(len(p.data)) }

const changeBytes = 128 // memory cost of a change, excluding the data that it replaced

func (c change) cost() int64 {
	bytes := int64(changeBytes)
	for _, p := range c.before {
		bytes += int64(len(p.data))
	}
	return bytes
}

// touched returns the range of the file whose content the change determined.
func (c change) touched() (from, to int64) {
	if c.at < c.end {
		return c.at, c.end
	}
	return c.sizeAfter, max(c.sizeBefore, c.sizeAfter)
}

// write implements pwrite.
func (c *content) write(data []byte, at int64) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	st, err := c.stat()
	if err != nil {
		return 0, err
	}
	end := at + int64(len(data))
	before, err := c.saveBlock(at, min(end, st.Size))
	if err != nil {
		return 0, err
	}
	if err := c.space.checkFree(growth(st, at, end)); err != nil {
		return 0, err
	}
	n, err := c.file.WriteAt(data, at)
	if n > 0 {
		end = at + int64(n)
		c.record(change{at: at, end: end, before: before, sizeBefore: st.Size, sizeAfter: max(st.Size, end)})
	}
	c.account(st)
	return n, err
}

// resize implements ftruncate.
func (c *content) resize(size int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	st, err := c.stat()
	if err != nil || st.Size == size {
		return err
	}
	before, err := c.saveTail(size, st.Size)
	if err != nil {
		return err
	}
	if err := c.file.Truncate(size); err != nil {
		return err
	}
	c.record(change{before: before, sizeBefore: st.Size, sizeAfter: size})
	c.account(st)
	return nil
}

// allocate implements fallocate. It supports only the modes that leave existing data unchanged.
func (c *content) allocate(at, bytes int64, mode uint32) error {
	if mode != 0 && mode != unix.FALLOC_FL_KEEP_SIZE {
		return syscall.EOPNOTSUPP
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	st, err := c.stat()
	if err != nil {
		return err
	}
	end := at + bytes
	if err := c.space.checkFree(max(0, end-st.Blocks*blockUnit)); err != nil {
		return err
	}
	if err := unix.Fallocate(int(c.file.Fd()), mode, at, bytes); err != nil {
		return err
	}
	if mode == 0 && end > st.Size {
		c.record(change{sizeBefore: st.Size, sizeAfter: end})
	}
	c.account(st)
	return nil
}

func (c *content) stat() (*syscall.Stat_t, error) {
	st := new(syscall.Stat_t)
	return st, syscall.Fstat(int(c.file.Fd()), st)
}

// account charges the change in the file's block count since before to the disk's free space.
func (c *content) account(before *syscall.Stat_t) {
	if st, err := c.stat(); err == nil {
		c.space.addUsed((st.Blocks - before.Blocks) * blockUnit)
	}
}

// saveBlock reads the data that a write is about to replace. It returns nothing if the data is all zeros.
func (c *content) saveBlock(from, to int64) ([]piece, error) {
	if from >= to {
		return nil, nil
	}
	data := make([]byte, to-from)
	n, err := c.file.ReadAt(data, from)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if data = data[:n]; zeros(data) {
		return nil, nil
	}
	return []piece{{from, data}}, nil
}

// saveTail reads the data that a truncation is about to remove. It skips holes, which may be large.
func (c *content) saveTail(from, to int64) (pieces []piece, err error) {
	const chunkBytes = 64 << 10
	for from < to {
		data, err := unix.Seek(int(c.file.Fd()), from, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			from = data
		}
		p, err := c.saveBlock(from, min(from+chunkBytes, to))
		if err != nil {
			return nil, err
		}
		pieces = append(pieces, p...)
		from += chunkBytes
	}
	return pieces, nil
}

func zeros(data []byte) bool {
	return !slices.ContainsFunc(data, func(b byte) bool { return b != 0 })
}

// record journals a change. If that exceeds the memory budget, it treats the whole file as synced.
func (c *content) record(n change) {
	c.last++
	n.number = c.last
	c.changes = append(c.changes, n)
	if !c.budget.reserve(n.cost()) {
		c.markDurableLocked(c.last)
	}
}

// newest returns the sequence number of the latest change. A sync covers only the changes that were made before it was called.
func (c *content) newest() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// unsynced returns the number of bytes written since the last sync.
func (c *content) unsynced() (bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.changes {
		bytes += n.end - n.at
	}
	return bytes
}

// markDurable makes all changes up to and including a sequence number durable.
func (c *content) markDurable(number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.markDurableLocked(number)
}

func (c *content) markDurableLocked(number uint64) {
	for _, n := range c.upTo(number) {
		c.clearLost(n)
	}
	c.forget(number)
}

func (c *content) upTo(number uint64) []change {
	i, _ := slices.BinarySearchFunc(c.changes, number+1, func(n change, number uint64) int { return int(int64(n.number) - int64(number)) })
	return c.changes[:i]
}

func (c *content) forget(number uint64) {
	old := c.upTo(number)
	for _, n := range old {
		c.budget.release(n.cost())
	}
	c.changes = slices.Delete(c.changes, 0, len(old))
}

// clean reports whether a power cut would change nothing.
func (c *content) clean() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.changes) == 0 && len(c.lost) == 0
}
