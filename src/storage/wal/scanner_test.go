package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/encoding/protowire"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/raftwire"
)

// ending is what follows the valid records of a segment. newest and older are how it is classified in the newest segment and in one that
// has a successor. Empty means a regular end.
type ending struct {
	bytes         []byte
	newest, older string
}

// endings returns ways to continue the segment in start.
func endings(start *encoder) map[string]ending {
	zeros := func(n int) []byte { return make([]byte, n) }
	filler := func(n int) []byte { return bytes.Repeat([]byte{'x'}, n) }
	length := func(n int64) []byte { return binary.LittleEndian.AppendUint64(nil, lengthField(n)) }
	// head has 7 bytes, and announces dataBytes from 128 on. Its checksum is wrong.
	head := func(dataBytes int) []byte {
		return protowire.AppendVarint([]byte{tagType, byte(typeEntry), tagCRC, 1, tagData}, uint64(dataBytes))
	}
	rest := sectorBytes - len(start.buf) // of the first sector
	body := rest - lengthBytes - 7       // data bytes that fill it

	valid := encoder{crc: start.crc}
	valid.entry(entry(2, 1, "value"))
	wrongSize := slices.Clone(valid.buf)
	wrongSize[lengthBytes+crcOffset+protowire.SizeVarint(uint64(valid.crc))+1]++
	wrongPadding := slices.Clone(valid.buf)
	wrongPadding[lengthBytes-1] ^= 0x40

	const mismatch, undecodable, tooLong = "checksum mismatch", "cannot decode the record", "a record of"
	torn := func(reason string, parts ...[]byte) ending {
		return ending{slices.Concat(parts...), "torn: " + reason, "damaged: " + reason}
	}
	damaged := func(reason string, parts ...[]byte) ending {
		return ending{slices.Concat(parts...), "damaged: " + reason, "damaged: " + reason}
	}
	return map[string]ending{
		"nothing":                 {},
		"zeros":                   {bytes: zeros(1003)},
		"a few zeros":             {bytes: zeros(3)},
		"data in a later sector":  {append(zeros(rest), 1), "", "damaged: there is data after the end"},
		"data in the same sector": damaged("there is data after the end", zeros(rest-1), filler(1)),
		"part of a length":        torn("the file ends in a length field", length(200)[:3]),
		"invalid length, zeros": {
			append([]byte{9}, zeros(700)...), "torn: a partially written length field", "damaged: invalid length field 0000000000000009",
		},
		"invalid length, record":       damaged("invalid length field", wrongPadding),
		"wrong size in the head":       damaged(undecodable, wrongSize),
		"part of a head":               torn(tooLong, length(207), head(200)[:4]),
		"part of the data":             torn(tooLong, length(207), head(200), filler(100)),
		"zeros from within the data":   torn(mismatch, length(207), head(200), filler(100), zeros(300)),
		"zeros from within the head":   torn(undecodable, length(207), head(200)[:2], zeros(400)),
		"lost sector":                  torn(mismatch, length(2007), head(2000), filler(body), zeros(sectorBytes), filler(2000)),
		"changed, up to the file end":  damaged(mismatch, length(208), head(201), filler(201)),
		"changed, up to a sector end":  damaged(mismatch, length(int64(body+7)), head(body), filler(body), zeros(sectorBytes)),
		"wrong length, zeros":          damaged(undecodable, length(100), head(200), zeros(300)),
		"wrong length, only a head":    damaged(tooLong, length(100), head(200)),
		"wrong length, zeroed sector":  damaged(undecodable, length(1500), head(2000), filler(body), zeros(sectorBytes), filler(2000)),
		"no head, one byte is missing": damaged(tooLong, length(104), filler(103)),
	}
}

func TestOnlyACrashInTheNewestSegmentPassesForTorn(t *testing.T) {
	start := logStart(t)
	start.entry(entry(1, 1, "value"))
	classify := func(mem *vfstest.Mem) string {
		_, torn, err := listed(t, newStrictFS(t, mem))
		path, offset := segmentPath("/member/wal", 0, 0), int64(len(start.buf))
		if d, ok := errors.AsType[*DamageError](err); ok && d.Path == path && d.Offset == offset {
			return "damaged: " + d.Reason
		}
		if torn != nil && torn.Path == path && torn.Offset == offset {
			return "torn: " + torn.Reason
		}
		if torn != nil || err != nil {
			return fmt.Sprint("elsewhere: ", torn, err)
		}
		return ""
	}
	for name, e := range endings(start) {
		segment := slices.Concat(start.buf, e.bytes)
		if got := classify(logOf(t, segment)); !strings.HasPrefix(got, e.newest) || e.newest == "" && got != "" {
			t.Errorf("%s in the newest segment: got %q, want %q", name, got, e.newest)
		}
		next := segmentStart(start.crc, "metadata").buf
		if got := classify(logOf(t, segment, next)); !strings.HasPrefix(got, e.older) || e.older == "" && got != "" {
			t.Errorf("%s in an older segment: got %q, want %q", name, got, e.older)
		}
	}
}

// A failed read must pass neither for the end of the log nor for a torn record.
func TestEachFailedReadIsReported(t *testing.T) {
	start := logStart(t)
	for _, e := range endings(start) {
		expectEachFailure(t, logOf(t, slices.Concat(start.buf, e.bytes)), vfstest.OpRead, "*.wal", func(fsys vfs.FS) error {
			err := readers["Read"](fsys)
			if d, _ := errors.AsType[*DamageError](err); errors.Is(err, errDisk) && d.Reason != "cannot read it: "+errDisk.Error() {
				t.Errorf("the reason is %q", d.Reason)
			}
			return err
		})
	}
}

func TestReadersReportEachFailure(t *testing.T) {
	first := logStart(t)
	first.entry(entry(1, 1, strings.Repeat("x", 700)))
	mem := logOf(t, append(first.buf, make([]byte, 600)...), segmentStart(first.crc, "metadata").buf)
	for name, read := range readers {
		t.Run(name, func(t *testing.T) {
			must(t, read(mem))
			expectEachFailure(t, mem, vfstest.OpReadDir, "", read)
			for _, op := range []vfstest.Op{vfstest.OpOpen, vfstest.OpStat, vfstest.OpRead, vfstest.OpClose} {
				expectEachFailure(t, mem, op, "*.wal", read)
			}
		})
	}
}

func TestTruncationDuringAReadIsNotTheEnd(t *testing.T) {
	mem := logOf(t, logStart(t).buf)
	shrink := vfstest.Rule{Op: vfstest.OpRead, Name: "*.wal", Do: func() { truncate(t, mem, segmentPath("/member/wal", 0, 0), 0) }}
	NewWithT(t).Expect(readers["Marks"](vfstest.NewFault(mem, shrink))).To(MatchError(io.ErrUnexpectedEOF))
}

func TestEachSegmentNeedsTheHeaderOfItsLog(t *testing.T) {
	g, first := NewWithT(t), logStart(t)
	second := segmentStart(first.crc, "metadata")
	third := segmentStart(second.crc, "metadata")
	for name, read := range readers {
		g.Expect(read(logOf(t, first.buf, second.buf, third.buf))).To(Succeed(), name)
		g.Expect(read(logOf(t, first.buf, second.buf[:metadataOffset], second.buf))).To(MatchError(ContainSubstring("has no header")), name)
		g.Expect(read(logOf(t, first.buf, segmentStart(first.crc, "other").buf))).To(MatchError(ContainSubstring("metadata differs")), name)
	}
}

func TestRecordsThatCannotBeDecodedAreDamage(t *testing.T) {
	badEntry := append(raftwire.AppendEntry(nil, entry(2, 1, "value")), 0xff)
	entryErr := raftwire.UnmarshalEntry(badEntry, new(raftpb.Entry))
	ofType := func(typ raftpb.EntryType) []byte {
		e := entry(2, 1, "value")
		e.Type = &typ
		return raftwire.AppendEntry(nil, e)
	}
	for _, c := range []struct {
		typ    recordType
		data   []byte
		reason string
	}{
		{typeEntry, badEntry, entryErr.Error()},
		{typeEntry, ofType(raftpb.EntryConfChangeV2 + 1), "entry 2 has type 3"},
		{typeState, append([]byte{8}, bytes.Repeat([]byte{0xff}, 11)...), "not a hard state"},
		{typeSnapshot, []byte{8, 1}, "not a snapshot record"},
	} {
		g, w := NewWithT(t), create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
		change := &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Index: new(uint64(1)), Term: new(uint64(1)), Data: []byte("change")}
		must(t, w.Append(nil, []*raftpb.Entry{change}))
		want := &DamageError{segmentPath(w.dir, 0, 0), w.offset, c.reason}
		w.enc.record(c.typ, c.data)
		must(t, w.flush(), w.Sync())
		_, err := newReader(t, w, 1).Next()
		errs := map[string]error{"Reader": err, "Scrub": w.Scrub(unpaced)}
		for name, read := range readers {
			if name != "Marks" || c.typ != typeEntry { // Marks skips entries
				errs[name] = read(w.options.FS)
			}
		}
		for name, err := range errs {
			got, _ := errors.AsType[*DamageError](err)
			g.Expect(got).To(Equal(want), name)
		}
		must(t, w.Close())
	}
}

func TestParseHeadAcceptsOnlyWhatTheEncoderWrites(t *testing.T) {
	varint := func(v uint64) []byte { return protowire.AppendVarint(nil, v) }
	for name, c := range map[string]struct {
		crc, size []byte
		valid     bool
	}{
		"smallest":           {varint(0), varint(0), true},
		"largest":            {varint(1<<32 - 1), varint(1<<56 - 1), true},
		"checksum too large": {varint(1 << 32), varint(1), false},
		"size too large":     {varint(1), varint(1 << 56), false},
		"padded checksum":    {[]byte{0x81, 0}, varint(1), false},
		"padded size":        {varint(1), []byte{0x81, 0}, false},
		"incomplete size":    {varint(1), []byte{0x81}, false},
	} {
		b := slices.Concat([]byte{tagType, byte(typeEntry), tagCRC}, c.crc, []byte{tagData}, c.size)
		if h, err := parseHead(b); (err == nil) != c.valid || c.valid && h.bytes != len(b) {
			t.Errorf("%s: got %+v, %v", name, h, err)
		}
	}
}
