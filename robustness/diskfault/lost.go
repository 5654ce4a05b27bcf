//go:build linux

package diskfault

import "slices"

// pageBytes is the kernel's writeback unit: syncing a write to part of a page persists the whole page.
const pageBytes = 4096

// drop models a failed sync in a real kernel: the changes up to a sequence number count as written, but their data did not reach the disk.
// Size changes did.
func (c *content) drop(number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.upTo(number) {
		c.recordLost(n)
	}
	c.forget(number)
}

// recordLost saves the data that a write replaced, except in ranges for which older data is already saved.
func (c *content) recordLost(n change) {
	if n.at == n.end {
		return
	}
	old := piece{n.at, make([]byte, n.end-n.at)}
	for _, p := range n.before {
		copy(old.data[p.at-n.at:], p.data)
	}
	left := []piece{old}
	for _, known := range c.lost {
		left = without(left, known.at, known.end())
	}
	for _, p := range left {
		c.budget.used.Add(int64(len(p.data)))
	}
	c.lost = append(c.lost, left...)
	slices.SortFunc(c.lost, func(a, b piece) int { return int(a.at - b.at) })
}

// clearLost discards the saved old data in the pages that n touched, because n has reached the disk.
func (c *content) clearLost(n change) {
	if len(c.lost) == 0 {
		return
	}
	from, to := n.touched()
	before := lengths(c.lost)
	c.lost = without(c.lost, from/pageBytes*pageBytes, (to+pageBytes-1)/pageBytes*pageBytes)
	c.budget.release(before - lengths(c.lost))
}

func lengths(pieces []piece) (bytes int64) {
	for _, p := range pieces {
		bytes += int64(len(p.data))
	}
	return bytes
}

// without returns pieces with the range [from, to) removed.
func without(pieces []piece, from, to int64) (rest []piece) {
	for _, p := range pieces {
		if head := min(from, p.end()) - p.at; head > 0 {
			rest = append(rest, piece{p.at, p.data[:head]})
		}
		if tail := max(to, p.at); tail < p.end() {
			rest = append(rest, piece{tail, p.data[tail-p.at:]})
		}
	}
	return rest
}
