package backend

import (
	"slices"
	"time"
)

// unmapStepBytes is how much of an mmap is dropped at once, which takes up to a millisecond. It is a multiple of every page size.
const unmapStepBytes = 8 << 20

// unmapMaxPause bounds the pause after a step. Reads feel a step too, so it pauses even if nothing is written.
const unmapMaxPause = 20 * time.Millisecond

// unmapGradually empties the mmap of a replaced file in steps, so that closing the file is quick. One munmap takes about 100 ms
// for each resident gigabyte, and blocks every mmap call of the process. If the Go heap has to grow meanwhile, all requests wait.
// tx must be open, which keeps the mmap in place. Other readers of the file are not affected.
func (b *Backend) unmapGradually(tx *readTx) {
	for pages := range slices.Chunk(tx.mapped, unmapStepBytes) {
		began := time.Now()
		if dropMapped(pages) != nil {
			return
		}
		select {
		case <-time.After(min(time.Since(began), unmapMaxPause)):
		case <-b.stop:
			return
		}
	}
}
