package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"sort"
	"unsafe"
)

// sorted reports whether the response needs an order other than that of the index.
func (r *rangeReader) sorted() bool { return r.o.Target != ByKey || r.o.Order == Descend }

// filtered reports whether any revision filter is set.
func (r *rangeReader) filtered() bool {
	o := &r.o
	return o.MinModRevision|o.MaxModRevision|o.MinCreateRevision|o.MaxCreateRevision != 0
}

// candidates returns how many keys take part in a sort; 0 = all. With a sort target but no sort order, etcd takes the first keys up
// to the limit, and one more, and sorts only those.
func (r *rangeReader) candidates() int64 {
	if r.o.Order == None && r.o.Limit > 0 && !r.filtered() {
		return min(r.o.Limit, math.MaxInt64-1) + 1
	}
	return 0
}

// sort selects and orders the keys by their index metadata, and only then reads rows. Only sorting by value reads rows first. It is
// called with the lock held and releases it.
func (r *rangeReader) sort() error {
	if r.o.Target > ByValue {
		r.unlock()
		return fmt.Errorf("range: unknown sort target %d", r.o.Target)
	}
	if r.cost != nil && !r.measuresBySorting() {
		return r.measureUnsorted()
	}
	// The sorter escapes to the heap. It gets a copy of the reader, so that the reader of an unsorted range need not.
	s := &sorter{rangeReader: *r}
	defer s.close()
	err := s.run()
	r.info = s.info
	return err
}

const (
	// stepComparisons is how many comparisons a sort makes between two pauses. Each KiB of two values counts as one more.
	stepComparisons = 16 << 10
	// stepsPerView bounds how long a sort by value pins old pages of the file, to some tens of milliseconds.
	stepsPerView = 16
)

// A sorter keeps the first Limit entries of a sort order. Ties are in ascending key order, whatever the direction.
//
// Once it has Limit entries and gets another, they become a heap with the last one on top. The slot after the heap holds the
// candidate that may replace the top.
type sorter struct {
	rangeReader
	entries []entry
	values  []viewedValue // of entries, when sorting by value
	isHeap  bool

	heldBytes   int64 // reported to the Limiter
	comparisons int   // since the last pause
	steps       int
	err         error // of a pause; the order is undefined from then on
}

// A viewedValue points into a view. A long sort closes its view now and then, and reads the values that it needs again.
type viewedValue struct {
	bytes []byte
	view  int // the value of rangeReader.views, plus one, while bytes is valid
}

func (s *sorter) run() error {
	defer s.release()
	if err := s.each(s.candidates(), 0, s.add); err != nil {
		return err
	}
	if s.info.More = s.isHeap; s.isHeap {
		s.entries = s.entries[:s.o.Limit]
	}
	sort.Sort(s)
	for i := 0; i < len(s.entries) && s.err == nil; i++ {
		if i%s.s.chunkKeys == 0 {
			s.closeView()
		}
		s.err = s.put(&s.entries[i])
	}
	return s.err
}

func (s *sorter) add(e *entry) error {
	if !s.isHeap {
		if len(s.entries) == cap(s.entries) && !s.grow() {
			return ErrLimit
		}
		s.entries = s.entries[:len(s.entries)+1]
	}
	last := len(s.entries) - 1
	s.entries[last] = *e
	if s.values != nil {
		s.values[last] = viewedValue{}
	}
	if s.o.Limit <= 0 || int64(last) < s.o.Limit {
		return nil
	}
	if !s.isHeap {
		s.isHeap = true
		for i := last/2 - 1; i >= 0; i-- {
			s.siftDown(i, last)
		}
	}
	if s.Less(last, 0) {
		s.Swap(last, 0)
		s.siftDown(0, last)
	}
	return s.err
}

// siftDown restores the heap of the first n entries below entry i.
func (s *sorter) siftDown(i, n int) {
	for child := 2*i + 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && s.Less(child, child+1) {
			child++
		}
		if !s.Less(i, child) {
			return
		}
		s.Swap(i, child)
	}
}

// sortSpace returns the capacity of a sorter after it got n entries, and the memory that this takes.
func sortSpace(o *RangeOptions, n int64) (capacity, bytes int64) {
	for capacity < n {
		capacity += max(capacity/2, 16)
	}
	if o.Limit > 0 && o.Limit < capacity {
		capacity = o.Limit + 1
	}
	bytes = capacity * int64(unsafe.Sizeof(entry{}))
	if o.Target == ByValue {
		bytes += capacity * int64(unsafe.Sizeof(viewedValue{}))
	}
	return capacity, bytes
}

func (s *sorter) grow() bool {
	capacity, bytes := sortSpace(&s.o, int64(len(s.entries))+1)
	if s.cost != nil {
		s.cost.WorkBytes = bytes
	} else if s.o.Limiter != nil {
		if !s.o.Limiter.Allocate(bytes - s.heldBytes) {
			return false
		}
		s.heldBytes = bytes
	}
	s.entries = append(make([]entry, 0, capacity), s.entries...)
	if s.o.Target == ByValue {
		s.values = make([]viewedValue, capacity)
	}
	return true
}

func (s *sorter) release() {
	if s.heldBytes > 0 {
		s.o.Limiter.Allocate(-s.heldBytes)
	}
}

// Len implements sort.Interface.
func (s *sorter) Len() int { return len(s.entries) }

// Swap implements sort.Interface.
func (s *sorter) Swap(i, j int) {
	s.entries[i], s.entries[j] = s.entries[j], s.entries[i]
	if s.values != nil {
		s.values[i], s.values[j] = s.values[j], s.values[i]
	}
}

// Less implements sort.Interface. After an error all entries are equal, which ends the sort quickly.
func (s *sorter) Less(i, j int) bool {
	if s.comparisons++; s.comparisons > stepComparisons && s.err == nil {
		if s.steps++; s.steps%stepsPerView == 0 {
			s.closeView()
		}
		s.comparisons, s.err = 0, s.pace()
	}
	if s.err != nil {
		return false
	}
	order := s.compare(i, j)
	if order == 0 {
		return bytes.Compare(s.entries[i].key, s.entries[j].key) < 0
	}
	return order < 0 != (s.o.Order == Descend)
}

func (s *sorter) compare(i, j int) int {
	a, b := &s.entries[i], &s.entries[j]
	switch s.o.Target {
	case ByVersion:
		return cmp.Compare(a.version, b.version)
	case ByCreate:
		return cmp.Compare(a.create, b.create)
	case ByMod:
		return cmp.Compare(a.mod, b.mod)
	case ByValue:
		s.comparisons += int(min(a.rowBytes, b.rowBytes) >> 10)
		return bytes.Compare(s.value(i), s.value(j))
	}
	return bytes.Compare(a.key, b.key)
}

func (s *sorter) value(i int) []byte {
	v := &s.values[i]
	if v.view != s.views+1 {
		raw, err := s.row(&s.entries[i])
		if err != nil {
			s.err = err
			return nil
		}
		*v = viewedValue{bytes: Value(raw), view: s.views + 1}
	}
	return v.bytes
}
