//go:build linux

package diskfault

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
)

// Keep selects how much unsynced data survives a power cut.
type Keep int

const (
	// KeepNothing loses everything that was not synced.
	KeepNothing Keep = iota
	// KeepPrefix keeps a random prefix of each file's writes, and a random prefix of all directory changes.
	KeepPrefix
	// KeepAny leaves each 512-byte sector in any state that it has had since the last sync, and likewise each file's size. It keeps a
	// random prefix of all directory changes. This models disks, which reorder writes but write sectors atomically.
	KeepAny
)

const sectorBytes = 512

// Loss configures a power cut.
type Loss struct {
	Keep Keep
	// Torn tears the first lost write of each file at a sector boundary; the part before the boundary survives. With KeepAny, any write may
	// be torn regardless of Torn.
	Torn bool
}

// Cut reports the effect of a power cut.
type Cut struct {
	Files  int   // files that had unsynced changes
	Writes int   // writes and size changes that were lost
	Torn   int   // how many of Writes were lost only in part
	Bytes  int64 // total size of the lost writes, including the torn ones
	Names  int   // directory changes that were lost
	Kept   int   // writes and directory changes that survived without a sync
}

// String summarizes the cut, as evidence that the fault took effect.
func (c Cut) String() string {
	return fmt.Sprintf("lost %d writes (%d torn, %d bytes) in %d files and %d directory changes, kept %d that were not synced",
		c.Writes, c.Torn, c.Bytes, c.Files, c.Names, c.Kept)
}

// PowerCut discards all unsynced changes, or a subset that rng chooses. The processes that used the disk should have exited; file handles
// that are still open become invalid. Files that are opened later show the state of the disk, regardless of what the kernel had cached.
func (d *Disk) PowerCut(rng *rand.Rand, loss Loss) (Cut, error) {
	d.gate.Lock()
	defer d.gate.Unlock()
	d.boots.Add(1)
	before, err := usage(d.options.Backing)
	if err != nil {
		return Cut{}, fmt.Errorf("diskfault: power cut: %w", err)
	}
	cut, err := d.contents.cut(rng, loss)
	names, kept, namesErr := d.names.cut(rng, loss)
	cut.Names, cut.Kept = names, cut.Kept+kept
	after, usageErr := usage(d.options.Backing)
	d.space.addUsed(after - before)
	if err := errors.Join(err, namesErr, usageErr); err != nil {
		return cut, fmt.Errorf("diskfault: power cut: %w", err)
	}
	return cut, nil
}

// cut applies a power cut to the directory changes.
func (n *names) cut(rng *rand.Rand, loss Loss) (lost, kept int, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if loss.Keep != KeepNothing {
		kept = rng.IntN(len(n.changes) + 1)
	}
	lost, err = n.undo(kept)
	return lost, kept, err
}

// cut applies a power cut to all files. It visits them in the order in which they were opened, so that a seed always gives the same result.
func (l *contents) cut(rng *rand.Rand, loss Loss) (cut Cut, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range slices.Clone(l.list) {
		if !c.clean() {
			cut.Files++
			err = errors.Join(err, c.cut(rng, loss, &cut))
		}
		l.pruneLocked(c)
	}
	return cut, err
}

// cut applies a power cut to one file.
func (c *content) cut(rng *rand.Rand, loss Loss, cut *Cut) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	do := c.cutPrefix
	if loss.Keep == KeepAny {
		do = c.cutSectors
	}
	if err := do(rng, loss, cut); err != nil {
		return err
	}
	c.forget(c.last)
	return c.restoreLost()
}

// cutPrefix undoes the changes back to the first lost one, and reapplies part of that one if loss.Torn is set.
func (c *content) cutPrefix(rng *rand.Rand, loss Loss, cut *Cut) error {
	kept := 0
	if loss.Keep == KeepPrefix {
		kept = rng.IntN(len(c.changes) + 1)
	}
	cut.Kept += kept
	for _, n := range c.changes[:kept] {
		c.clearLost(n)
	}
	lost := c.changes[kept:]
	var written []byte
	for _, n := range slices.Backward(lost) {
		var err error
		if written, err = c.undo(n); err != nil {
			return err
		}
		cut.Writes++
		cut.Bytes += n.end - n.at
	}
	if len(lost) == 0 || !loss.Torn {
		return nil
	}
	return c.tear(rng, piece{lost[0].at, written}, cut)
}

// tear keeps a random number of leading sectors of a lost write.
func (c *content) tear(rng *rand.Rand, write piece, cut *Cut) error {
	parts := sectors(write)
	if len(parts) < 2 {
		return nil
	}
	parts = parts[:1+rng.IntN(len(parts)-1)]
	cut.Torn++
	for _, p := range parts {
		c.clearLost(change{at: p.at, end: p.end()})
	}
	return c.put(parts)
}

// undo reverts n, which must be the latest change still in effect, and returns the data that n wrote.
func (c *content) undo(n change) (written []byte, err error) {
	if n.at < n.end {
		written = make([]byte, n.end-n.at)
		if _, err := c.file.ReadAt(written, n.at); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if old := min(n.end, n.sizeBefore); n.at < old {
			if _, err := c.file.WriteAt(make([]byte, old-n.at), n.at); err != nil {
				return nil, err
			}
		}
	}
	if err := c.file.Truncate(n.sizeBefore); err != nil {
		return nil, err
	}
	return written, c.put(n.before)
}

func (c *content) put(pieces []piece) error {
	for _, p := range pieces {
		if _, err := c.file.WriteAt(p.data, p.at); err != nil {
			return err
		}
	}
	return nil
}

// sectors splits a piece at sector boundaries.
func sectors(p piece) (parts []piece) {
	for len(p.data) > 0 {
		n := min(int64(len(p.data)), sectorBytes-p.at%sectorBytes)
		parts = append(parts, piece{p.at, p.data[:n]})
		p = piece{p.at + n, p.data[n:]}
	}
	return parts
}

// restoreLost writes back the old data of the ranges that a failed sync dropped.
func (c *content) restoreLost() error {
	st, err := c.stat()
	if err != nil {
		return err
	}
	c.budget.release(lengths(c.lost))
	lost := without(c.lost, st.Size, 1<<62)
	c.lost = nil
	return c.put(lost)
}
