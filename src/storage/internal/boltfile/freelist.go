package boltfile

import (
	"fmt"
	"io"
	"slices"
)

// Writable is a database file. Sync may do nothing.
type Writable interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// PrepareForWriting makes the latest transaction of a verified file durable, and stores its free pages. It returns the new State.
//
// The transaction must be durable before the next one, which may overwrite pages that the second-latest one needs. The previous process
// may have been killed before it synced the meta page. Or its fsync may have failed, in which case the kernel still serves the page but
// considers it clean. So the meta pages are rewritten before they are synced. All other pages were synced before them.
func PrepareForWriting(f Writable, s *State) (*State, error) {
	pages := make([]byte, s.offset(2))
	if _, err := f.ReadAt(pages, 0); err != nil {
		return nil, readError(0, err)
	}
	if err := writeAndSync(f, pages, 0); err != nil {
		return nil, fmt.Errorf("sync the last transaction: %w", err)
	}
	if s.freelist != noFreelist || s.high < storeFreelistMinPages {
		return s, nil
	}
	s, err := storeFreelist(f, s)
	if err != nil {
		return nil, fmt.Errorf("write the freelist: %w", err)
	}
	return s, nil
}

// CheckBeforeOpen verifies the pages that bbolt reads when it opens the file: the freelist, or all of them if none is stored. They may
// have been damaged since the file was verified, and bbolt would then panic on a goroutine of its own.
func (f File) CheckBeforeOpen() error {
	if f.freelist == noFreelist {
		_, err := io.Copy(io.Discard, io.NewSectionReader(f, 0, f.Size()))
		return err
	}
	r := f.newReader()
	defer r.release()
	_, err := r.load(0, f.freelist, 1)
	return err
}

func writeAndSync(f Writable, p []byte, at int64) error {
	if _, err := f.WriteAt(p, at); err != nil {
		return err
	}
	return f.Sync()
}

// Flushes do not store the list of free pages, so bbolt computes it when it opens a file. It does that in three passes over all
// pages on one goroutine, which takes longer than the rest of a restart. Verification has just found the same pages. The only way
// to hand them to bbolt is through the file, so storeFreelist commits a transaction that changes no row and stores the list. bbolt does
// the same when a program with default options opens the file. The next flush drops the list again.

// storeFreelistMinPages is the file size from which bbolt's passes take longer than two syncs.
const storeFreelistMinPages = 4096

// freelistLongCount in the header of a freelist page means that the first element is the count.
const freelistLongCount = 0xFFFF

// storeFreelist commits the free pages of a file without a freelist. The file's latest transaction must be durable, because the list
// may overwrite pages of the one before. As in every commit, the meta page is written after the rest is synced.
func storeFreelist(f Writable, s *State) (*State, error) {
	next := s.next()
	var list []byte
	next.meta, list = placeFreelist(s.meta, s.freePages())
	next.add(s, next.freelist, list)
	if _, err := f.WriteAt(list, s.offset(next.freelist)); err != nil {
		return s, nil // The disk may be full. Nothing refers to these pages, and bbolt can do without the list.
	}
	if err := f.Sync(); err != nil {
		return nil, err
	}
	return next, writeAndSync(f, putSeal(next.encode(), next.digest), s.offset(next.txid%2))
}

// freePages returns the pages that are not in use, in ascending order.
func (s *State) freePages() (free []uint64) {
	for id := uint64(2); id < s.high; id++ {
		if s.sum(id) == 0 {
			free = append(free, id)
		}
	}
	return free
}

// placeFreelist returns the transaction after m and the pages of its freelist. They take the first run of free pages that is long
// enough, or else extend the file.
func placeFreelist(m meta, free []uint64) (next meta, list []byte) {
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
