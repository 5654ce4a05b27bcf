package backend

import (
	"io"
	"slices"
)

// Flushes do not store the list of free pages, so bbolt computes it when it opens a file. It does that in three passes over all
// pages on one goroutine, which takes longer than the rest of a restart. Verification has just found the same pages. The only way
// to hand them to bbolt is through the file, so Open commits a transaction that changes no row and stores the list. bbolt does the
// same when a program with default options opens the file. The next flush drops the list again.

// storeFreelistMinPages is the file size from which bbolt's passes take longer than two syncs.
const storeFreelistMinPages = 4096

// freelistLongCount in the header of a freelist page means that the first element is the count.
const freelistLongCount = 0xFFFF

// storeFreelist commits the free pages of a verified file without a freelist. The file's latest transaction must be durable,
// because the list may overwrite pages of the one before. As in every commit, the meta page is written after the rest is synced.
func (c *checker) storeFreelist(f io.WriterAt, sync func() error) error {
	m, list := placeFreelist(c.boltMeta, c.freePages())
	if _, err := f.WriteAt(list, int64(m.freelist)*int64(m.pageSize)); err != nil {
		return nil // The disk may be full. Nothing refers to these pages, and bbolt can do without the list.
	}
	if err := sync(); err != nil {
		return err
	}
	if _, err := f.WriteAt(m.encode(), int64(m.txid%2)*int64(m.pageSize)); err != nil {
		return err
	}
	return sync()
}

// freePages returns the pages that the check has not reached, in ascending order.
func (c *checker) freePages() (free []uint64) {
	for id := range c.high {
		if c.seen[id/64].Load()&(1<<(id%64)) == 0 {
			free = append(free, id)
		}
	}
	return free
}

// placeFreelist returns the transaction after m and the pages of its freelist. They take the first run of free pages that is long
// enough, or else extend the file.
func placeFreelist(m boltMeta, free []uint64) (next boltMeta, list []byte) {
	size := roundUp(pageHeader+8*(1+len(free)), int(m.pageSize))
	pages := size / int(m.pageSize)
	next = m
	next.txid, next.freelist, next.high = m.txid+1, m.high, m.high+uint64(pages)
	for i := 0; i+pages <= len(free); i++ {
		if free[i+pages-1]-free[i] == uint64(pages-1) {
			next.freelist, next.high = free[i], m.high
			free = slices.Delete(free, i, i+pages)
			break
		}
	}
	list = order.AppendUint64(make([]byte, 0, size), next.freelist)
	list = order.AppendUint16(list, freelistPage)
	list = order.AppendUint16(list, uint16(min(len(free), freelistLongCount)))
	list = order.AppendUint32(list, uint32(pages-1))
	if len(free) >= freelistLongCount {
		list = order.AppendUint64(list, uint64(len(free)))
	}
	for _, id := range free {
		list = order.AppendUint64(list, id)
	}
	return next, list[:size]
}
