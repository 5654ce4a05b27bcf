package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/vfs"
)

// Gap is a part of a log that Salvage cannot read. It may have held any records, including entries that replaced earlier ones.
type Gap struct {
	// Path is the segment, or the directory if whole segments are missing.
	Path string
	// Bytes is 0 if the size is unknown.
	Offset, Bytes int64
	Reason        string
	// Torn means that a power loss explains the gap, and nothing shows that it was synced. Open drops it and all later records.
	Torn bool
}

// Salvage reads what is left of a damaged log. It calls record for each record that its checksum confirms, superseded ones included,
// and gap for each part in between, in the order of the files. It returns their first error, or ErrNotFound. It takes no locks, modifies
// nothing, and holds one segment in memory at a time.
//
// A record's checksum continues that of its predecessor. So a gap that destroys the head of a record includes the next record. After
// such a gap, a value that itself contains WAL records can pass for a part of the log: check that indexes and terms fit.
func Salvage(dir string, o Options, record func(Record) error, gap func(Gap) error) error {
	o = o.withDefaults()
	s := &salvager{fsys: o.FS, synced: readSynced(dir, o.FS), onRecord: record, onGap: gap}
	segments, err := listSegments(dir, o.FS)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(segments) == 0 {
		return fmt.Errorf("%w in %s", ErrNotFound, dir)
	}
	if err != nil {
		return fmt.Errorf("wal: list segments: %w", err)
	}
	lost := func(from, to uint64) {
		s.gap(Gap{Path: filepath.Clean(dir), Reason: fmt.Sprintf("segments %d to %d are missing", from, to)})
	}
	for i, seg := range segments {
		if i > 0 && seg.seq > segments[i-1].seq+1 {
			lost(segments[i-1].seq+1, seg.seq-1)
		}
		if err := s.load(seg.path); err != nil {
			return err
		}
		if s.segment(seg, i == len(segments)-1); s.err != nil {
			return s.err
		}
	}
	if newest := segments[len(segments)-1].seq; newest < s.synced.seq {
		lost(newest+1, s.synced.seq)
	}
	return s.err
}

// salvager reads one segment after the other.
type salvager struct {
	fsys     vfs.FS
	synced   position
	onRecord func(Record) error
	onGap    func(Gap) error
	err      error // the first one of a callback

	data       []byte // of the segment; unreadable blocks are zeros
	unreadable []int64
	readErr    error

	crc     uint32 // running
	chained bool   // the last callback was for a record, so crc is right
	end     Gap    // where that record ends
}

func (s *salvager) gap(g Gap) {
	s.chained = false
	if s.err == nil {
		s.err = s.onGap(g)
	}
}

// salvageBlockBytes is the unit in which reads are retried.
const salvageBlockBytes = 4096

func (s *salvager) load(path string) error {
	s.data, s.unreadable, s.readErr = s.data[:0], nil, nil
	f, err := vfs.Open(s.fsys, path)
	var info fs.FileInfo
	if err == nil {
		defer f.Close()
		info, err = f.Stat()
	}
	if err != nil {
		if failed := openFailed(path, err); !errors.As(failed, new(*DamageError)) {
			return failed
		}
		s.unreadable, s.readErr = []int64{0}, err
		return nil
	}
	s.data = slices.Grow(s.data, int(info.Size()))[:info.Size()]
	if n, _ := f.ReadAt(s.data, 0); n == len(s.data) {
		return nil
	}
	at := int64(0)
	for block := range slices.Chunk(s.data, salvageBlockBytes) {
		if n, err := f.ReadAt(block, at); n < len(block) {
			clear(block)
			s.unreadable, s.readErr = append(s.unreadable, at), err
		}
		at += salvageBlockBytes
	}
	return nil
}

// segment delivers the records and gaps of the loaded segment.
func (s *salvager) segment(seg segment, newest bool) {
	used := int64(len(s.data))
	for used > 0 && s.data[used-1] == 0 {
		used--
	}
	at, end, torn := int64(0), int64(0), false // end is that of the last intact record
	report := func(to int64, reason string) {
		if slices.ContainsFunc(s.unreadable, func(b int64) bool { return b+salvageBlockBytes > end && b <= to }) {
			reason = fmt.Sprintf("cannot read it: %v", s.readErr)
		}
		if newest {
			torn, newest = s.tornAt(seg, end), false // the first gap decides for all
		}
		s.gap(Gap{Path: seg.path, Offset: end, Bytes: max(to-end, 0), Reason: reason, Torn: torn})
	}
	for at < used && s.err == nil {
		f, ok := frameAt(s.data, at)
		r := Record{Path: seg.path, Offset: at, CRC: f.crc}
		if !ok || !s.confirms(f, at) || r.decode(f.typ, f.data) != nil {
			at = s.skip(at, used)
			continue
		}
		if at > end {
			report(at, "the records are damaged")
		} else if f.typ == typeCRC && s.chained && f.crc != s.crc {
			s.gap(Gap{Path: s.end.Path, Offset: s.end.Offset, Reason: "the next segment does not continue this one"})
		}
		if f.typ == typeMetadata && logID(f.data) != s.synced.log {
			s.synced = position{}
		}
		if s.err == nil {
			s.err = s.onRecord(r)
		}
		at, end = f.end, f.end
		s.crc, s.chained, s.end = f.crc, true, Gap{Path: seg.path, Offset: end}
	}
	switch {
	case seg.seq == s.synced.seq && end < s.synced.offset:
		report(max(used, s.synced.offset), "synced records are damaged or missing")
	case end < used, end == 0, slices.Contains(s.unreadable, end/salvageBlockBytes*salvageBlockBytes):
		report(used, "the records are damaged or missing")
	}
}

// metadataOffset is where the second record of a segment starts. The first holds only a type and a checksum.
const metadataOffset = 2 * lengthBytes

// confirms reports whether a frame continues the running checksum. That does not cover the type, and any bytes pass for metadata, so
// the position must fit too.
func (s *salvager) confirms(f frame, at int64) bool {
	if (f.typ == typeMetadata) != (at == metadataOffset) {
		return false
	}
	if f.typ != typeCRC {
		return crc32.Update(s.crc, castagnoli, f.data) == f.crc
	}
	next, ok := frameAt(s.data, f.end)
	return at == 0 && (s.chained && f.crc == s.crc || ok && f.precedes(next))
}

// skip returns the offset of the next frame that may be intact, after a damaged one at at, and sets the running checksum for it.
func (s *salvager) skip(at, used int64) int64 {
	if f, ok := frameAt(s.data, at); ok && f.agrees {
		computed := crc32.Update(s.crc, castagnoli, f.data)
		s.crc = f.crc
		if next, ok := frameAt(s.data, f.end); ok && !f.precedes(next) && crc32.Update(computed, castagnoli, next.data) == next.crc {
			s.crc = computed // only the stored checksum is damaged
		}
		return f.end
	}
	for at += lengthBytes; at < used; at += lengthBytes {
		if f, ok := frameAt(s.data, at); ok && f.agrees {
			if crc32.Update(s.crc, castagnoli, f.data) == f.crc {
				return at
			}
			if next, ok := frameAt(s.data, f.end); ok && f.precedes(next) {
				s.crc = f.crc
				return f.end
			}
		}
	}
	return at
}

// tornAt reports whether Open would take the frame at offset of the newest segment for the end of the log.
func (s *salvager) tornAt(seg segment, offset int64) bool {
	scan := newScanner(s.fsys, []segment{seg}, s.synced)
	defer scan.close()
	for {
		if _, _, _, err := scan.record(); err != nil {
			return scan.start == offset && (errors.Is(err, io.EOF) || errors.As(err, new(*tornError)))
		}
	}
}

// frame is a frame in memory whose checksum is not verified yet.
type frame struct {
	head
	data   []byte
	end    int64
	agrees bool // with its length field
}

// frameAt parses a frame by the head of its record alone, since the checksum confirms that and not the length field.
func frameAt(segment []byte, at int64) (frame, bool) {
	from := at + lengthBytes
	if from >= int64(len(segment)) {
		return frame{}, false
	}
	h, err := parseHead(segment[from:])
	size := h.recordBytes()
	if err != nil || size > int64(len(segment))-from {
		return frame{}, false
	}
	agrees := binary.LittleEndian.Uint64(segment[at:]) == lengthField(size)
	return frame{h, segment[from+int64(h.bytes) : from+size], from + size + padding(size), agrees}, true
}

func (f frame) precedes(next frame) bool {
	return len(next.data) > 0 && crc32.Update(f.crc, castagnoli, next.data) == next.crc
}
