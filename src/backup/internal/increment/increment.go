// Package increment encodes the changes of consecutive revisions.
//
// An increment is a zstd stream of records. A record is a kind byte, the length of its payload as a uvarint, and the payload:
//
//	'R'  begins a revision: its number, and when it was received in Unix milliseconds
//	'P'  a put of that revision: the row as the database stores it, an encoded mvccpb.KeyValue
//	'D'  a deletion, likewise
//	'L'  a lease that the rows use: its ID and its TTL in seconds
//
// Numbers are big-endian int64.
package increment

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	kindRevision = 'R'
	kindPut      = 'P'
	kindDelete   = 'D'
	kindLease    = 'L'

	pairBytes   = 16
	windowBytes = 1 << 20
)

// A Row is one change of a key.
type Row struct {
	Revision  int64
	Tombstone bool
	Value     []byte // an encoded mvccpb.KeyValue
}

// A Writer builds increments in memory, one after the other.
type Writer struct {
	zstd     *zstd.Encoder
	out      *bytes.Buffer
	head     []byte
	revision int64
	rawBytes int
}

// NewWriter returns a Writer with an empty increment.
func NewWriter() *Writer {
	w := &Writer{out: new(bytes.Buffer)}
	// Only invalid options fail.
	w.zstd, _ = zstd.NewWriter(w.out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes))
	return w
}

// Add appends a row. Rows must come in the order of the database.
func (w *Writer) Add(row Row, received time.Time) {
	if row.Revision != w.revision {
		w.revision = row.Revision
		w.pair(kindRevision, row.Revision, received.UnixMilli())
	}
	if row.Tombstone {
		w.record(kindDelete, row.Value)
	} else {
		w.record(kindPut, row.Value)
	}
}

// RawBytes is the size of the increment before compression.
func (w *Writer) RawBytes() int { return w.rawBytes }

// Finish appends the TTLs of leases, returns the increment and begins the next one.
func (w *Writer) Finish(leases map[int64]int64) ([]byte, error) {
	for id, ttl := range leases {
		w.pair(kindLease, id, ttl)
	}
	err := w.zstd.Close()
	data := w.out.Bytes()
	*w = Writer{zstd: w.zstd, out: new(bytes.Buffer)}
	w.zstd.Reset(w.out)
	return data, err
}

func (w *Writer) pair(kind byte, a, b int64) {
	w.record(kind, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, pairBytes), uint64(a)), uint64(b)))
}

func (w *Writer) record(kind byte, payload []byte) {
	w.head = binary.AppendUvarint(append(w.head[:0], kind), uint64(len(payload)))
	_, _ = w.zstd.Write(w.head) // Close reports errors
	_, _ = w.zstd.Write(payload)
	w.rawBytes += len(w.head) + len(payload)
}

// A Visitor receives the contents of an increment. Any function may be nil.
type Visitor struct {
	Revision func(revision int64, received time.Time)
	// Row may keep the value. sub is the row's position within its revision.
	Row   func(row Row, sub int32)
	Lease func(id, ttl int64)
}

// Read decodes an increment, which must hold the revisions from first to last without a gap. It skips the rows of later revisions:
// an increment can end with part of a revision whose remainder never arrived.
func Read(data io.Reader, first, last int64, v Visitor) error {
	z, err := zstd.NewReader(data, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowBytes))
	if err != nil {
		return err
	}
	defer z.Close()
	in, d := bufio.NewReader(z), decoder{Visitor: v, first: first, last: last, revision: first - 1}
	for {
		kind, err := in.ReadByte()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		payload, err := readPayload(in)
		if err != nil {
			return fmt.Errorf("record %q of revision %d: %w", kind, d.revision, err)
		}
		if err := d.record(kind, payload); err != nil {
			return err
		}
	}
	if d.revision < last || d.rows == 0 {
		return fmt.Errorf("it ends within or before revision %d", last)
	}
	return nil
}

func readPayload(in *bufio.Reader) ([]byte, error) {
	n, err := binary.ReadUvarint(in)
	if err != nil {
		return nil, err
	}
	if n == 0 || n > math.MaxInt32 { // the limit of a gRPC message
		return nil, fmt.Errorf("invalid length %d", n)
	}
	if n <= windowBytes {
		payload := make([]byte, n)
		_, err = io.ReadFull(in, payload)
		return payload, err
	}
	// A wrong length must not allocate more than the increment holds.
	payload, err := io.ReadAll(io.LimitReader(in, int64(n)))
	if err == nil && uint64(len(payload)) < n {
		err = io.ErrUnexpectedEOF
	}
	return payload, err
}

type decoder struct {
	Visitor
	first, last int64
	revision    int64
	rows        int32 // of revision, so far
}

func (d *decoder) record(kind byte, payload []byte) error {
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(payload[8*i:])) }
	begun := d.revision >= d.first
	switch {
	case (kind == kindPut || kind == kindDelete) && begun:
		if d.Row != nil && d.revision <= d.last {
			d.Row(Row{d.revision, kind == kindDelete, payload}, d.rows)
		}
		d.rows++
	case kind == kindRevision && len(payload) == pairBytes && (d.rows > 0 || !begun):
		if d.revision, d.rows = d.revision+1, 0; number(0) != d.revision {
			return fmt.Errorf("expected revision %d, found %d", d.revision, number(0))
		}
		if d.Revision != nil && d.revision <= d.last {
			d.Revision(d.revision, time.UnixMilli(number(1)).UTC())
		}
	case kind == kindLease && len(payload) == pairBytes:
		if d.Lease != nil {
			d.Lease(number(0), number(1))
		}
	default:
		return fmt.Errorf("unexpected record %q of %d bytes at revision %d", kind, len(payload), d.revision)
	}
	return nil
}
