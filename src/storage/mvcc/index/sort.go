package index

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"runtime"
	"slices"
	"sync"
)

// A sortRange is a set of records with distinct keys that agree in their first depth bytes.
type sortRange struct {
	refs   []addr
	digits []uint64 // of each key at depth; they spare the sort most reads of keys, which are cache misses
	depth  int
}

const (
	digitBytes       = 7
	insertionMaxKeys = 24
	forkMinKeys      = 1 << 10
	sortMaxLevels    = 64 // bounds the stack if many keys are prefixes of each other
)

// digitOf returns the first digitBytes bytes of s, zero-padded, and then its length, capped at digitBytes+1. Digits sort like
// their strings. Two distinct strings have the same digit only if both are longer than digitBytes.
func digitOf(s []byte) uint64 {
	if len(s) > digitBytes {
		return binary.BigEndian.Uint64(s)&^0xff | (digitBytes + 1)
	}
	d := uint64(len(s))
	for i, b := range s {
		d |= uint64(b) << (56 - 8*i)
	}
	return d
}

func (r sortRange) slice(from, to int) sortRange {
	return sortRange{refs: r.refs[from:to], digits: r.digits[from:to], depth: r.depth}
}

// A sorter is an in-place radix sort that starts with the most significant bits.
type sorter struct {
	a     *arena
	forks chan struct{} // a token for each additional goroutine
	wg    sync.WaitGroup
}

// sortRecords fills all.refs with the records of an arena without garbage, in key order.
func sortRecords(a *arena, all sortRange, workers int) {
	n := 0
	for c, chunk := range a.chunks {
		for at := 0; at < chunk.usedBytes; n++ {
			r := record(a.bytes[c][at:])
			all.refs[n], all.digits[n] = addr(c<<arenaChunkBits|at/arenaUnitBytes), digitOf(r.key()[all.depth:])
			at += blockBytes(r.word())
		}
	}
	s := sorter{a: a, forks: make(chan struct{}, 2*(workers-1))} // more than processors, so that none idles between two forks
	s.sort(all, 0)
	s.wg.Wait()
}

func (s *sorter) sort(r sortRange, level int) {
	if level == sortMaxLevels {
		slices.SortFunc(r.refs, func(x, y addr) int { return s.compare(x, y, r.depth) })
		return
	}
	differ := r.differingBits()
	for skip := digitBytes; differ == 0 && len(r.refs) > 1; differ = r.differingBits() {
		r.depth += skip
		skip = s.readDigits(r)
	}
	if len(r.refs) <= insertionMaxKeys {
		s.insertionSort(r)
		return
	}
	from := 0
	for _, to := range r.partition(uint(max(bits.Len64(differ)-8, 0))) {
		if n := to - from; n > 1 && (n < forkMinKeys || !s.fork(r.slice(from, to), level+1)) {
			s.sort(r.slice(from, to), level+1)
		}
		from = to
	}
}

// fork sorts r on a new goroutine, or returns false if enough are running.
func (s *sorter) fork(r sortRange, level int) bool {
	select {
	case s.forks <- struct{}{}:
		s.wg.Go(func() {
			s.sort(r, level)
			<-s.forks
		})
		return true
	default:
		return false
	}
}

func (s *sorter) compare(x, y addr, depth int) int {
	return bytes.Compare(s.a.key(x)[depth:], s.a.key(y)[depth:])
}

// readDigits sets the digits of r, and returns how many bytes after r.depth are common to all its keys.
func (s *sorter) readDigits(r sortRange) int {
	common := s.a.key(r.refs[0])[r.depth:]
	for i, ref := range r.refs {
		if i%prefetchRows == 0 {
			s.a.prefetch(r.refs[i:min(i+prefetchRows, len(r.refs))], r.depth)
		}
		rest := s.a.key(ref)[r.depth:]
		r.digits[i] = digitOf(rest)
		common = common[:commonLen(common, rest)]
	}
	return len(common)
}

// prefetch reads the start of each record and its key at depth. The loads are independent, so their cache misses overlap.
func (a *arena) prefetch(refs []addr, depth int) {
	var sum byte
	for _, ref := range refs {
		b := a.block(ref)
		sum += b[0] + b[min(recordHeadBytes+depth, len(b)-1)]
	}
	runtime.KeepAlive(sum)
}

func (r sortRange) differingBits() (differ uint64) {
	for _, d := range r.digits {
		differ |= d ^ r.digits[0]
	}
	return differ
}

// partition orders r by the 8 bits of its digits from shift on, and returns where each bucket ends.
func (r sortRange) partition(shift uint) (ends [256]int) {
	for _, d := range r.digits {
		ends[byte(d>>shift)]++
	}
	var next [256]int // the first place in each bucket that is not settled
	open, sum := make([]byte, 0, len(ends)), 0
	for b, n := range &ends {
		if n > 0 {
			open = append(open, byte(b))
		}
		next[b] = sum
		sum += n
		ends[b] = sum
	}
	// Each swap settles one key. The key that it brings back waits for the next round, so no swap depends on the one before.
	for len(open) > 1 {
		for _, b := range open {
			for i := next[b]; i < ends[b]; i++ {
				bucket := byte(r.digits[i] >> shift)
				j := next[bucket]
				next[bucket]++
				r.digits[i], r.digits[j] = r.digits[j], r.digits[i]
				r.refs[i], r.refs[j] = r.refs[j], r.refs[i]
			}
		}
		open = slices.DeleteFunc(open, func(b byte) bool { return next[b] == ends[b] })
	}
	return ends
}

func (s *sorter) insertionSort(r sortRange) {
	for i, d := range r.digits {
		ref, j := r.refs[i], i
		for ; j > 0 && (r.digits[j-1] > d || r.digits[j-1] == d && s.compare(r.refs[j-1], ref, r.depth) > 0); j-- {
			r.digits[j], r.refs[j] = r.digits[j-1], r.refs[j-1]
		}
		r.digits[j], r.refs[j] = d, ref
	}
}
