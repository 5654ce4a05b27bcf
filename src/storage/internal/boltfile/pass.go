package boltfile

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
)

// passWorkers does not depend on the CPUs, because a disk needs several reads in flight.
const passWorkers = 8

// A Pass reads every page that the latest transaction of a file uses. It checks them against the seal, if there is one. It also checks
// all that bbolt needs in order to read the file without a panic or a memory fault: the ID, type, extent, elements and key order of
// each page.
//
// It has steps, so that the caller gets the rows from the same reads. NewPass checks the upper branches and divides the
// rest into parts. The caller scans any of those, and Finish checks the others and the seal.
type Pass struct {
	file         io.ReaderAt
	state, table *State  // as in checker
	parts        []*Part // in the order of buckets and keys
}

// A Part is the lowest branch page of a bucket with its leaves, or a whole bucket that has no branch.
type Part struct {
	bucket  string
	check   func(*checker) error
	checked bool
	err     error
}

// NewPass begins to verify a file. table may be nil.
func NewPass(f io.ReaderAt, size int64, table io.ReaderAt) (*Pass, error) {
	return newPass(f, size, table, "")
}

func newPass(f io.ReaderAt, size int64, table io.ReaderAt, sparse string) (*Pass, error) {
	m, err := findMeta(f, size)
	if err != nil {
		return nil, err
	}
	if m.high > uint64(size)/uint64(m.pageSize) {
		return nil, Damaged(0, "the file is truncated: %d pages of %d bytes expected, %d bytes found", m.high, m.pageSize, size)
	}
	p := &Pass{file: f, state: &State{meta: m, chunks: make([]*chunk, m.high/chunkPages+1)}}
	for i := range p.state.chunks {
		p.state.chunks[i] = new(chunk)
	}
	if stored := m.readTable(table); m.sealed && stored.digest == m.seal {
		p.table = stored
	}
	c := p.newChecker()
	if m.freelist != noFreelist {
		if err := c.freelistPage(); err != nil {
			return nil, err
		}
	}
	c.onBucket = func(id uint64, name, header []byte) error {
		if string(name) != sparse {
			return p.split(id, string(name), slices.Clone(header))
		}
		c := p.newChecker()
		c.sparse = true
		return c.bucket(id, name, header, 0)
	}
	return p, c.page(m.root, nil, nil, 0)
}

func (p *Pass) newChecker() *checker {
	return &checker{State: p.state, table: p.table, f: readAhead{file: p.file}}
}

// split adds the parts of a bucket whose header is in page id, and checks the branches above them.
func (p *Pass) split(id uint64, name string, header []byte) error {
	add := func(check func(*checker) error) { p.parts = append(p.parts, &Part{bucket: name, check: check}) }
	root := order.Uint64(header)
	if root == 0 {
		add(func(c *checker) error { return c.bucket(id, []byte(name), header, 0) })
		return nil
	}
	levels := 0 // of branches
	for id := p.firstChild(root); id != 0 && levels < maxDepth; id = p.firstChild(id) {
		levels++
	}
	c := p.newChecker()
	c.postpone = func(id uint64, low, high []byte, depth int) bool {
		if depth < levels && p.firstChild(id) != 0 {
			return false
		}
		low, high = slices.Clone(low), slices.Clone(high)
		add(func(c *checker) error { return c.page(id, low, high, depth) })
		return true
	}
	return c.page(root, nil, nil, 1)
}

// firstChild returns 0 unless a page looks like a branch. It checks nothing: a wrong result only changes the size of the parts.
func (p *Pass) firstChild(id uint64) uint64 {
	head := make(page, pageHeader+elementBytes)
	if _, err := p.file.ReadAt(head, p.state.offset(id)); err != nil || head.kind() != branchPage {
		return 0
	}
	return head.child(0)
}

// Parts returns the parts of a bucket in key order.
func (p *Pass) Parts(bucket string) []*Part {
	return slices.DeleteFunc(slices.Clone(p.parts), func(part *Part) bool { return part.bucket != bucket })
}

// A Scanner reads parts on one goroutine.
type Scanner struct{ c *checker }

// NewScanner returns a Scanner for any of the parts.
func (p *Pass) NewScanner() Scanner { return Scanner{p.newChecker()} }

// Scan checks a part that was not scanned before, and calls fn for its rows until fn returns an error. key and value are valid during
// the call. They may be damaged: only Finish tells. A nested bucket is an error.
func (s Scanner) Scan(part *Part, fn func(key, value []byte) error) (err error) {
	s.c.onRow = func(key, value []byte, isBucket bool) {
		if err == nil && isBucket {
			err = fmt.Errorf("bucket %q contains the unexpected bucket %q", part.bucket, key)
		} else if err == nil {
			err = fn(key, value)
		}
	}
	part.checked, part.err = true, part.check(s.c)
	return cmp.Or(part.err, err)
}

// Finish returns the verified state. All scans must have returned.
func (p *Pass) Finish() (*State, error) {
	if err := p.checkRest(); err != nil {
		return nil, err
	}
	s := p.state
	for id := range s.high {
		s.digest += digestOf(id, s.sum(id))
	}
	if s.sealed && s.seal != s.digest {
		return nil, Damaged(0, "the pages do not match their checksum")
	}
	return s, nil
}

// checkRest checks the parts that were not scanned, and returns the error of the first bad one.
func (p *Pass) checkRest() error {
	var taken atomic.Int64
	var wg sync.WaitGroup
	n := int64(len(p.parts))
	for range passWorkers {
		wg.Go(func() {
			c := p.newChecker()
			for i := taken.Add(1); i <= n; i = taken.Add(1) {
				part := p.parts[i-1]
				if !part.checked {
					part.err = part.check(c)
				}
				if part.err != nil {
					taken.Store(n)
				}
			}
		})
	}
	wg.Wait()
	for _, part := range p.parts {
		if part.err != nil {
			return part.err
		}
	}
	return nil
}

// IsLatest reports whether s is still the latest transaction of its file. It reads only the meta pages.
func (s *State) IsLatest(f io.ReaderAt, size int64) bool {
	m, err := findMeta(f, size)
	return err == nil && size >= s.Size() && m.txid == s.txid && m.root == s.root && (!m.sealed || m.seal == s.digest)
}

// SamePages reports whether two verified files have the same contents in all pages that are in use.
func (s *State) SamePages(other *State) bool { return s.digest == other.digest }
