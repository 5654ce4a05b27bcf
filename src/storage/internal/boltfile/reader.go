package boltfile

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"
)

// A Bucket is a top-level bucket of one transaction. The zero value is an empty bucket.
type Bucket struct {
	Name     []byte
	Sequence uint64
	root     uint64 // 0 if the bucket has no pages of its own
	inline   page
}

// A File reads one transaction, whose pages the caller keeps from being reused. It verifies every page before it uses it, and is safe
// for concurrent use.
//
// It uses read calls instead of bbolt's mmap. A scan through the mmap adds the whole file to the resident memory of the process, and
// turns a read error into a crash. It also gets no readahead, and blocks a processor of the Go scheduler during each page fault.
type File struct {
	*State
	Source io.ReaderAt
}

// Buckets returns the buckets in name order.
func (f File) Buckets() (buckets []Bucket, err error) {
	r := f.newReader()
	defer r.release()
	_, err = r.subtree(f.root, 1, 0, func(p page) (bool, error) {
		for i := range p.count() {
			if name, value, _ := p.row(i); p.isBucket(i) {
				buckets = append(buckets, Bucket{
					Name: slices.Clone(name), root: order.Uint64(value), Sequence: order.Uint64(value[8:]), inline: slices.Clone(value[bucketHeader:]),
				})
			}
		}
		return true, nil
	})
	return buckets, err
}

// Scan calls fn for the rows of a bucket from a key on (nil = all rows), until fn returns false. key and value are valid during the
// call. A nested bucket is an error.
func (f File) Scan(b Bucket, from []byte, fn func(key, value []byte) bool) error {
	return f.ScanRange(b, from, nil, fn)
}

// ScanRange is like Scan, but ends before the key to, unless that is nil. It does not read ahead beyond the leaf of that key.
func (f File) ScanRange(b Bucket, from, to []byte, fn func(key, value []byte) bool) error {
	r := f.newReader()
	defer r.release()
	r.from, r.to = from, to
	rows := func(p page) (bool, error) {
		for i := range p.count() {
			switch key, value, _ := p.row(i); {
			case r.from != nil && bytes.Compare(key, r.from) < 0:
			case to != nil && bytes.Compare(key, to) >= 0:
				return false, nil
			case p.isBucket(i):
				return false, fmt.Errorf("bucket %q contains the unexpected bucket %q", b.Name, key)
			case !fn(key, value):
				return false, nil
			}
		}
		return true, nil
	}
	var err error
	if b.root != 0 {
		_, err = r.subtree(b.root, 1, 0, rows)
	} else if len(b.inline) > 0 {
		_, err = rows(b.inline)
	}
	return err
}

// Seek returns a copy of the first row of a bucket from a key on, or nil.
func (f File) Seek(b Bucket, from []byte) (key, value []byte, err error) {
	err = f.Scan(b, from, func(k, v []byte) bool {
		key, value = slices.Clone(k), slices.Clone(v)
		return false
	})
	return key, value, err
}

// Last returns a copy of the last row of a bucket, or nil.
func (f File) Last(b Bucket) (key, value []byte, err error) {
	r := f.newReader()
	defer r.release()
	p := b.inline
	for id := b.root; id != 0; id = p.child(p.count() - 1) {
		if p, err = r.load(0, id, 1); err != nil || p.kind() == leafPage {
			break
		}
	}
	if err != nil || len(p) == 0 || p.count() == 0 {
		return nil, nil, err
	}
	key, value, _ = p.row(p.count() - 1)
	return slices.Clone(key), slices.Clone(value), nil
}

// Split divides a bucket into consecutive parts that can be scanned in parallel. Each has the leaves of one branch page.
func (f File) Split(b Bucket) ([]Bucket, error) {
	r := f.newReader()
	defer r.release()
	for level := []Bucket{b}; ; {
		var below []Bucket
		for _, part := range level {
			if part.root == 0 {
				return level, nil
			}
			p, err := r.load(0, part.root, 1)
			if err != nil || p.kind() == leafPage {
				return level, err
			}
			if below == nil {
				if child, err := r.load(1, p.child(0), 1); err != nil || child.kind() == leafPage {
					return level, err
				}
			}
			p.references(func(id uint64) { below = append(below, Bucket{Name: b.Name, root: id}) })
		}
		level = below
	}
}

// spanPages is the most pages that a reader fetches with one read, unless a single leaf is larger.
const spanPages = 32

// A reader holds the buffers of one scan. It trusts the structure of a page that matches its checksum: a Pass has checked that page,
// or bbolt has written it since.
type reader struct {
	File
	from  []byte         // the key to descend to; nil once the scan is past its leaf
	to    []byte         // the end of the scan, or nil
	spans [maxDepth]span // one for each level of the tree
}

// span holds consecutive pages of the file, which are not verified yet.
type span struct {
	first uint64
	data  []byte
}

var readers = sync.Pool{New: func() any { return new(reader) }}

func (f File) newReader() *reader {
	r := readers.Get().(*reader)
	r.File = f
	return r
}

func (r *reader) release() {
	for i := range r.spans {
		r.spans[i].data = r.spans[i].data[:0]
	}
	r.File, r.from, r.to = File{}, nil, nil
	readers.Put(r)
}

// subtree calls fn for the leaves below page id, and reports whether fn wants more. pages is how many are worth reading at id.
func (r *reader) subtree(id, pages uint64, depth int, fn func(page) (bool, error)) (more bool, err error) {
	p, err := r.load(depth, id, pages)
	if err != nil {
		return false, err
	}
	if p.kind() == leafPage {
		more, err = fn(p)
		r.from = nil
		return more, err
	}
	end := p.count()
	if r.to != nil {
		end = p.childFor(r.to) + 1
	}
	for i := p.childFor(r.from); i < end; i++ {
		pages := uint64(1) // a seek may need only one leaf
		if r.from == nil {
			pages = spanFrom(p, i, end)
		}
		if more, err := r.subtree(p.child(i), pages, depth+1, fn); !more {
			return false, err
		}
	}
	return true, nil
}

// spanFrom returns the number of pages that cover child i of a branch and those before end that closely follow it in the file.
func spanFrom(p page, i, end int) uint64 {
	first, last := p.child(i), p.child(i)
	for i++; i < end && p.child(i) > last && p.child(i)-first < spanPages; i++ {
		last = p.child(i)
	}
	return last - first + 1
}

// load returns a page with its overflow pages. It is valid until the next call for the same depth.
func (r *reader) load(depth int, id, pages uint64) (page, error) {
	p, err := r.fetch(depth, id, 1, pages)
	if err == nil && p.overflow() > 0 {
		return r.fetch(depth, id, 1+p.overflow(), pages)
	}
	return p, err
}

// fetch returns need verified pages from id on. If the span lacks any of them, it reads want pages, or need if that is more.
func (r *reader) fetch(depth int, id, need, want uint64) (page, error) {
	s, needBytes := &r.spans[depth], int(r.offset(need))
	if id < s.first || r.offset(id+need-s.first) > int64(len(s.data)) {
		size := int(r.offset(max(need, want)))
		buffer := slices.Grow(s.data[:0], size)[:size]
		n, err := r.Source.ReadAt(buffer, r.offset(id))
		if n < needBytes && size > needBytes { // a free page in between may be unreadable
			n, err = r.Source.ReadAt(buffer[:needBytes], r.offset(id))
		}
		s.first, s.data = id, buffer[:n]
		if n < needBytes {
			return nil, readError(id+uint64(n)/uint64(r.pageSize), err)
		}
	}
	p := s.data[r.offset(id-s.first):][:needBytes]
	return p, r.check(id, p)
}
