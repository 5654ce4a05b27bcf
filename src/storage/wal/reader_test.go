package wal

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/rare"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

// drain fails unless r returns a prefix of want. It returns its length and the error that follows it.
func drain(t *testing.T, r *Reader, want []*raftpb.Entry) (int, error) {
	t.Helper()
	for n := 0; ; n++ {
		e, err := r.Next()
		if err != nil {
			return n, err
		}
		if n == len(want) || e.GetIndex() != want[n].GetIndex() || e.GetTerm() != want[n].GetTerm() || string(e.Data) != string(want[n].Data) {
			t.Fatalf("got %v after %d of %d entries", e, n, len(want))
		}
	}
}

func newReader(t *testing.T, w *WAL, index uint64) *Reader {
	t.Helper()
	r, err := w.NewReader(index)
	must(t, err)
	t.Cleanup(func() { must(t, r.Close()) })
	return r
}

func TestReaderReturnsExactlyTheCommittedEntries(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := create(t, vfstest.NewMem(), Options{SegmentBytes: 700})
		var log []*raftpb.Entry
		term, commit := uint64(1), uint64(0)
		following := newReader(t, w, 1)
		for range 40 {
			if random.IntN(3) == 0 {
				term, log = term+1, log[:commit+random.Uint64N(uint64(len(log))-commit+1)]
			}
			added := entries(uint64(len(log))+1, uint64(len(log))+1+random.Uint64N(8), term)
			log = append(log, added...)
			commit = min(commit+random.Uint64N(6), uint64(len(log)))
			must(t, w.Append(state(term, 1, commit), added), w.Sync())
			if commit > 0 && random.IntN(5) == 0 {
				must(t, w.AppendSnapshot(mark(commit, log[commit-1].GetTerm())))
			}
			r := following
			if random.IntN(2) == 0 {
				r = newReader(t, w, 1+random.Uint64N(commit+1))
			}
			want := log[r.next-1 : commit]
			if n, err := drain(t, r, want); n != len(want) || !errors.Is(err, io.EOF) {
				t.Fatalf("seed %d: %d of %d entries, then %v", seed, n, len(want), err)
			}
		}
		must(t, w.Close())
	}
}

func TestReaderStopsAtAReceivedSnapshot(t *testing.T) {
	for _, index := range []uint64{7, 20} { // within the entries that it replaces, and after them
		for _, stateFirst := range []bool{false, true} {
			w := create(t, vfstest.NewMem(), Options{SegmentBytes: 300})
			must(t, w.Append(state(1, 1, 3), entries(1, 5, 1)), w.Append(nil, entries(6, 10, 1)), w.Sync())
			if stateFirst {
				must(t, w.Append(state(2, 1, index), nil))
			}
			later := entries(index+1, index+5, 2)
			must(t, w.AppendSnapshot(mark(index, 2)), w.Append(state(2, 1, index), nil), w.Append(state(2, 1, index+5), later), w.Sync())
			if _, err := drain(t, newReader(t, w, 1), entries(1, 3, 1)); !errors.Is(err, ErrGone) {
				t.Errorf("before a snapshot at %d: %v", index, err)
			}
			if n, err := drain(t, newReader(t, w, index+1), later); n != len(later) {
				t.Errorf("after a snapshot at %d: %d entries, then %v", index, n, err)
			}
			must(t, w.Close())
		}
	}
}

// tenEach returns a log with five full segments of ten entries, and an empty one.
func tenEach(t *testing.T) (*WAL, []segment) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 300})
	t.Cleanup(func() { must(t, w.Close()) })
	for last := uint64(10); last <= 50; last += 10 {
		must(t, w.Append(state(2, 1, last), entries(last-9, last, 2)), w.Sync())
	}
	segments, err := listSegments(w.dir, w.options.FS)
	must(t, err)
	return w, segments
}

func TestReaderReturnsNoDamagedEntry(t *testing.T) {
	w, segments := tenEach(t)
	path, want := segments[4].path, entries(41, 50, 2)
	intact, err := vfs.ReadFile(w.options.FS, path)
	must(t, err)
	for bit := range 8 * len(intact) {
		overwrite(t, w.options.FS, path, int64(bit/8), []byte{intact[bit/8] ^ 1<<(bit%8)})
		if n, err := drain(t, newReader(t, w, 41), want); n < len(want) && errors.Is(err, io.EOF) {
			t.Fatalf("bit %d: the log seems to end after %d entries", bit, n)
		}
		overwrite(t, w.options.FS, path, 0, intact)
	}
}

func TestPurgeSegments(t *testing.T) {
	w, segments := tenEach(t)
	oldest, all := w.sizeOf(segments[:1]), w.sizeOf(segments[:4])
	for _, c := range []struct {
		keep     Retention
		released uint64
		removed  int
	}{
		{Retention{2, math.MaxUint64, all, 0}, 50, 4},
		{Retention{3, math.MaxUint64, all, 0}, 50, 3},
		{Retention{2, 0, 0, math.MaxInt64}, 15, 1},
		{Retention{2, 20, all, 0}, 50, 1},
		{Retention{2, 21, all, 0}, 50, 2},
		{Retention{2, 0, all, 0}, 50, 0},
		{Retention{2, 0, all - 1, 0}, 50, 1},
		{Retention{2, 0, all, oldest}, 50, 1},
		{Retention{2, 0, all, oldest + 1}, 50, 2},
	} {
		w, segments := tenEach(t)
		early := newReader(t, w, 1)
		must(t, w.Release(c.released))
		removed, extraBytes, err := w.PurgeSegments(c.keep)
		must(t, err)
		if len(removed) != c.removed || extraBytes != w.sizeOf(segments[:min(6-c.keep.Segments, int(c.released/10))]) {
			t.Errorf("%+v: removed %v, kept %d bytes", c, removed, extraBytes)
		}
		if _, err := early.Next(); errors.Is(err, ErrGone) != (c.removed > 0) {
			t.Errorf("%+v: the first entry: %v", c, err)
		}
	}
}

func TestReaderInventsNoEntry(t *testing.T) {
	receive := func(index, term uint64) func(*WAL) error {
		return func(w *WAL) error {
			return errors.Join(w.AppendSnapshot(mark(index, term)), w.Append(state(term, 1, index), nil))
		}
	}
	for name, c := range map[string]struct {
		from  uint64
		then  func(w *WAL) error // after the uncommitted entries 1 to 3 of term 1
		valid int
	}{
		"commit past the end":         {1, func(w *WAL) error { return w.Append(state(1, 1, 4), nil) }, 3},
		"commit of a discarded entry": {3, func(w *WAL) error { return w.Append(state(2, 1, 3), entries(2, 2, 2)) }, 0},
		"snapshot replaces the first": {3, receive(3, 2), 0},
		"snapshot follows the last":   {1, receive(4, 1), 0},
		"hole":                        {1, func(w *WAL) error { w.enc.entry(entry(5, 1, "")); return w.flush() }, 0},
	} {
		w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
		must(t, w.Append(state(1, 1, 0), entries(1, 3, 1)), c.then(w), w.Sync())
		if n, err := drain(t, newReader(t, w, c.from), entries(c.from, 3, 1)[:c.valid]); n != c.valid || !errors.Is(err, ErrGone) {
			t.Errorf("%s: %d entries, then %v", name, n, err)
		}
		must(t, w.Close())
	}
}

func TestReaderCountsOverwrittenEntriesAsRare(t *testing.T) {
	const reached = "wal: a reader skipped overwritten entries"
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	must(t, w.Append(nil, entries(1, 3, 1)), w.Append(state(2, 1, 4), entries(3, 4, 2)), w.Sync())
	before := rare.Counts()[reached]
	n, _ := drain(t, newReader(t, w, 1), append(entries(1, 2, 1), entries(3, 4, 2)...))
	if got := rare.Counts()[reached] - before; n != 4 || got != 1 {
		t.Errorf("counted %d overwrites in %d entries", got, n)
	}
	must(t, w.Close())
}

func TestReaderReturnsTheEntriesBeforeDamage(t *testing.T) {
	w, segments := tenEach(t)
	writeFile(t, w.options.FS, segments[3].path, segmentStart(7, "other").buf)
	if n, err := drain(t, newReader(t, w, 1), entries(1, 30, 2)); n < 20 || damage.As(err) == nil {
		t.Errorf("%d entries, then %v", n, err)
	}
	if _, err := newReader(t, w, 31).Next(); !strings.Contains(fmt.Sprint(err), "metadata differs") {
		t.Errorf("starting in a segment of another log: %v", err)
	}
}

func TestReaderIgnoresASegmentThatIsBeingInstalled(t *testing.T) {
	w, _ := tenEach(t)
	writeFile(t, w.options.FS, segmentPath(w.dir, w.seq+1, 51), []byte("not synced"))
	if n, err := drain(t, newReader(t, w, 41), entries(41, 50, 2)); n != 10 || !errors.Is(err, io.EOF) {
		t.Errorf("%d entries, then %v", n, err)
	}
}

func TestReaderAtTheEndTellsACutFromATruncation(t *testing.T) {
	for lostBytes := range int64(2) {
		w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
		must(t, w.Append(state(1, 1, 3), entries(1, 3, 1)), w.Sync())
		r, end := newReader(t, w, 1), w.offset
		_, _ = drain(t, r, entries(1, 3, 1))
		_, err := w.Cut()
		must(t, err, w.Append(state(1, 1, 4), entries(4, 4, 1)), w.Sync())
		truncate(t, w.options.FS, segmentPath(w.dir, 0, 0), end-lostBytes)
		n, err := drain(t, r, entries(4, 4, 1))
		if truncated := strings.Contains(err.Error(), "the file was truncated"); truncated != (lostBytes > 0) || truncated == (n == 1) {
			t.Errorf("%d bytes were lost: %d entries, then %v", lostBytes, n, err)
		}
		must(t, w.Close())
	}
}
