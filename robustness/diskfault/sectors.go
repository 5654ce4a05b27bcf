//go:build linux

package diskfault

import "math/rand/v2"

// sectorChange is the part of a change that falls into one sector.
type sectorChange struct {
	change int // index in content.changes
	part   piece
}

// cutSectors reverts the file to its last synced state, and then reapplies a random prefix of each sector's changes.
func (c *content) cutSectors(rng *rand.Rand, _ Loss, cut *Cut) error {
	if len(c.changes) == 0 {
		return nil
	}
	size, at := c.survivingSize(rng)
	sectorChanges, err := c.undoAll()
	if err != nil {
		return err
	}
	history := map[int64][]sectorChange{}
	var order []int64 // fixed order of the sectors, so that a seed always gives the same result
	for _, t := range sectorChanges {
		sector := t.part.at / sectorBytes
		if history[sector] == nil {
			order = append(order, sector)
		}
		history[sector] = append(history[sector], t)
	}
	kept, lost := make([]bool, len(c.changes)), make([]bool, len(c.changes))
	for _, sector := range order {
		n := rng.IntN(len(history[sector]) + 1)
		for i, t := range history[sector] {
			if i >= n {
				lost[t.change] = true
				continue
			}
			kept[t.change] = true
			c.clearLost(change{at: t.part.at, end: t.part.end()})
			if err := c.put([]piece{t.part}); err != nil {
				return err
			}
		}
	}
	for i, n := range c.changes {
		if n.at == n.end && len(n.before) == 0 {
			lost[i] = i >= at // only the size changed
		}
		cut.count(n, kept[i], lost[i])
	}
	return c.file.Truncate(size)
}

// survivingSize picks one of the sizes that the file has had since the last sync, and returns it with the index of the next change.
func (c *content) survivingSize(rng *rand.Rand) (size int64, at int) {
	if at = rng.IntN(len(c.changes) + 1); at == 0 {
		return c.changes[0].sizeBefore, 0
	}
	return c.changes[at-1].sizeAfter, at
}

// undoAll reverts all changes and returns their data in order, split into sectors. A truncation counts as a write of zeros.
func (c *content) undoAll() (sectorChanges []sectorChange, err error) {
	written := make([][]piece, len(c.changes))
	for i := len(c.changes) - 1; i >= 0; i-- {
		n := c.changes[i]
		data, err := c.undo(n)
		if err != nil {
			return nil, err
		}
		if n.at < n.end {
			written[i] = sectors(piece{n.at, data})
			continue
		}
		for _, p := range n.before {
			written[i] = append(written[i], sectors(piece{p.at, make([]byte, len(p.data))})...)
		}
	}
	for i, parts := range written {
		for _, p := range parts {
			sectorChanges = append(sectorChanges, sectorChange{i, p})
		}
	}
	return sectorChanges, nil
}

// count adds the outcome of one change to c.
func (c *Cut) count(n change, kept, lost bool) {
	if !lost {
		c.Kept++
		return
	}
	c.Writes++
	c.Bytes += n.end - n.at
	if kept {
		c.Torn++
	}
}
