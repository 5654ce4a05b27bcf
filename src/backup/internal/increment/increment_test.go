package increment

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"
)

func encode(t *testing.T, w *Writer, revisions ...int64) []byte {
	t.Helper()
	for i, r := range revisions {
		w.Add(Row{r, i == 1, []byte{'a' + byte(i)}}, time.UnixMilli(10*r))
	}
	data, err := w.Finish(map[int64]int64{-7: 30})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestReadSkipsRevisionsAfterLast(t *testing.T) {
	w := NewWriter()
	encode(t, w, 4)
	var got strings.Builder
	err := Read(bytes.NewReader(encode(t, w, 5, 5, 6, 7)), 5, 6, Visitor{
		Revision: func(r int64, at time.Time) { fmt.Fprintf(&got, "%d@%d ", r, at.UnixMilli()) },
		Row:      func(r Row, sub int32) { fmt.Fprintf(&got, "%d/%d:%s:%t ", r.Revision, sub, r.Value, r.Tombstone) },
		Lease:    func(id, ttl int64) { fmt.Fprintf(&got, "%d=%d", id, ttl) },
	})
	if want := "5@50 5/0:a:false 5/1:b:true 6@60 6/0:c:false -7=30"; err != nil || got.String() != want {
		t.Errorf("got %q, %v; want %q", &got, err, want)
	}
}

func TestReadRejectsWrongRevisions(t *testing.T) {
	for _, revisions := range [][]int64{{}, {5, 6}, {5, 7}, {6, 7}, {4, 5, 6, 7}, {5, 6, 5, 7}} {
		if Read(bytes.NewReader(encode(t, NewWriter(), revisions...)), 5, 7, Visitor{}) == nil {
			t.Errorf("%v passed as revisions 5 to 7", revisions)
		}
	}
}

func TestReadRejectsEveryTruncation(t *testing.T) {
	data := encode(t, NewWriter(), 5, 6, 6)
	for n := range len(data) {
		if Read(bytes.NewReader(data[:n]), 5, 6, Visitor{}) == nil {
			t.Errorf("%d of %d bytes passed", n, len(data))
		}
	}
}

func TestMemoryFollowsTheDataAndNotItsLength(t *testing.T) {
	const largeBytes = 3 << 20
	record := func(length uint64) *bufio.Reader {
		return bufio.NewReader(bytes.NewReader(append(binary.AppendUvarint(nil, length), make([]byte, largeBytes)...)))
	}
	if payload, err := readPayload(record(largeBytes)); err != nil || len(payload) != largeBytes {
		t.Errorf("got %d bytes, %v", len(payload), err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := readPayload(record(1 << 30))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, io.ErrUnexpectedEOF) || allocated > 10*largeBytes {
		t.Errorf("allocated %d bytes, %v", allocated, err)
	}
}
