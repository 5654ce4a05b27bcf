package backend

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/internal/boltfile"
)

// A SalvageFile is a database file that may be damaged in any way. It is only read, and holds a shared lock until Close.
type SalvageFile struct {
	f     *os.File
	size  int64
	table io.ReaderAt // nil without one
}

// OpenSalvage opens a file without verifying it. lockWait is as in Options. Errors: ErrLocked, and those of os.Open.
func OpenSalvage(path string, lockWait time.Duration) (*SalvageFile, error) {
	f, err := vfs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(cmp.Or(lockWait, defaultLockWait))
	for err = tryLock(f, false); errors.Is(err, ErrLocked) && time.Now().Before(deadline); err = tryLock(f, false) {
		time.Sleep(lockPoll)
	}
	var info os.FileInfo
	if err == nil {
		info, err = f.Stat()
	}
	if err == nil && !info.Mode().IsRegular() {
		err = errors.New("not a regular file")
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	s := &SalvageFile{f: f, size: info.Size()}
	if table, _ := os.ReadFile(boltfile.TablePath(path)); len(table) > 0 { // any part of it helps, and none is needed
		s.table = bytes.NewReader(table)
	}
	return s, nil
}

// Close releases the file.
func (s *SalvageFile) Close() error { return s.f.Close() }

// Size returns the length of the file in bytes.
func (s *SalvageFile) Size() int64 { return s.size }

// Trees returns the transactions of the valid meta pages, latest first: two in an intact file. Error: ErrByteOrder.
func (s *SalvageFile) Trees() (trees []*SalvageTree, err error) {
	found, err := boltfile.Trees(s.f, s.size)
	if err != nil {
		return nil, byteOrderError(s.f.Name())
	}
	for _, t := range found {
		trees = append(trees, &SalvageTree{file: s, tree: t})
	}
	return trees, nil
}

// FindTree scans the file for the root page with the highest consistent index. If it finds none, the tree has only unreferenced pages.
func (s *SalvageFile) FindTree() (t *SalvageTree, hasRoot bool) {
	var best *boltfile.Remains
	var highest uint64
	rootless := boltfile.FindRoots(s.f, s.size, Meta.Name(), func(t *boltfile.Remains) {
		_ = t.Scan(Meta.Name(), boltfile.Visitor{ // fails only if a callback does
			Lost: func(_, _ []byte) error { return nil },
			Row: func(key, value []byte) error {
				if bytes.Equal(key, keyConsistentIndex) && len(value) == 8 && binary.BigEndian.Uint64(value) > highest {
					best, highest = t, binary.BigEndian.Uint64(value)
				}
				return nil
			},
		})
	})
	return &SalvageTree{file: s, tree: cmp.Or(best, rootless)}, best != nil
}

// Trust says how far the intact rows of a SalvageTree can be believed.
type Trust uint8

// The levels of trust, from the lowest to the highest.
const (
	// Suspect means that the checksums show damage, but not where.
	Suspect Trust = iota
	// Unsealed means that there are no checksums, as in a file that etcd wrote last. Only the structure was checked.
	Unsealed
	// Verified means that checksums confirm every row.
	Verified
)

// A SalvageTree is what is left of one transaction. Call Survey first.
type SalvageTree struct {
	file *SalvageFile
	tree *boltfile.Remains

	scanned        bool        // for strays
	strays         []strayLeaf // of the Key bucket, by their first row
	straysComplete bool
}

type strayLeaf struct {
	boltfile.Stray
	first, last Revision
}

// Survey checks every page of the tree and returns the damage, including flipped bits that it has corrected. It calls step for each
// page, and stops at its first error.
func (t *SalvageTree) Survey(step func(bytes int) error) (findings []*damage.Error, err error) {
	if err := t.tree.Survey(t.file.table, step); err != nil {
		return nil, err
	}
	for _, err := range t.tree.Findings() {
		e := damage.As(damage.In(t.file.f.Name(), err))
		if e == nil {
			return nil, err
		}
		findings = append(findings, e)
	}
	return findings, nil
}

// Trust returns the result of Survey.
func (t *SalvageTree) Trust() Trust {
	switch {
	case t.tree.Verified():
		return Verified
	case t.tree.Sealed():
		return Suspect
	}
	return Unsealed
}

// A Piece is a part of a bucket. Its bytes are valid only during the call that receives it.
type Piece struct {
	Kind            PieceKind
	Key, Value, End []byte
}

// PieceKind says what a Piece holds.
type PieceKind uint8

// The kinds of pieces.
const (
	// IntactRow has a Key and a Value. These rows come in ascending order.
	IntactRow PieceKind = iota
	// LostRows means that rows in [Key, End) are missing, up to the next intact row. A nil Key or End is unknown.
	LostRows
	// DoubtfulRow has a Key and a Value from a damaged or free page. It may be wrong or deleted, and comes in no order.
	DoubtfulRow
)

// Scan passes the pieces of a bucket to fn, and returns its first error. In the Key bucket it also finds the leaves below a lost
// branch. compacted is the revision up to which rows may have been deleted from that bucket.
func (t *SalvageTree) Scan(bucket Bucket, compacted int64, fn func(Piece) error) error {
	return t.tree.Scan(bucket.Name(), boltfile.Visitor{
		Row:      func(key, value []byte) error { return fn(Piece{Kind: IntactRow, Key: key, Value: value}) },
		Doubtful: func(key, value []byte) error { return fn(Piece{Kind: DoubtfulRow, Key: key, Value: value}) },
		Lost: func(from, to []byte) error {
			if bucket == Key {
				return t.fill(from, to, compacted, fn)
			}
			return fn(Piece{Kind: LostRows, Key: from, End: to})
		},
	})
}

// fill passes on what stray leaves hold of the lost rows in [from, to).
//
// Rows never change, so even a free page has right ones. But compaction may have deleted them, together with the tombstones that
// followed them. So only rows after the compact revision count, and only if no checksum could be expected of them.
func (t *SalvageTree) fill(from, to []byte, compacted int64, fn func(Piece) error) error {
	strays := t.straysIn(from, to)
	complete := t.straysComplete && slices.ContainsFunc(strays, func(s strayLeaf) bool { return s.Live })
	var last []byte // of the rows that were passed as intact
	lose := func() error {
		switch {
		case complete:
			return nil
		case last == nil:
			return fn(Piece{Kind: LostRows, Key: from, End: to})
		}
		return fn(Piece{Kind: LostRows, End: to})
	}
	verified := t.tree.Verified()
	for _, s := range strays {
		continues := false // this leaf has the last intact row, so nothing is missing before its next one
		err := t.tree.ScanStray(s.Stray, func(key, value []byte) error {
			r, _, err := ParseRevisionKey(key)
			switch {
			case err != nil || bytes.Compare(key, from) < 0 || to != nil && bytes.Compare(key, to) >= 0:
				return nil
			case !s.Live && verified && r.Main <= compacted:
				return nil
			case !s.Live && (verified || r.Main <= compacted):
				return fn(Piece{Kind: DoubtfulRow, Key: key, Value: value})
			case bytes.Compare(key, last) <= 0:
				continues = bytes.Equal(key, last)
				return nil
			case !continues:
				if err := lose(); err != nil {
					return err
				}
			}
			last, continues = append(last[:0], key...), true
			return fn(Piece{Kind: IntactRow, Key: key, Value: value})
		})
		if err != nil {
			return damage.In(t.file.f.Name(), err)
		}
	}
	return lose()
}

// straysIn returns the strays that may have rows in [from, to).
func (t *SalvageTree) straysIn(from, to []byte) (in []strayLeaf) {
	if !t.scanned {
		t.scanned = true
		t.straysComplete = t.tree.Strays(func(s boltfile.Stray, firstKey, lastKey []byte) {
			first, _, firstErr := ParseRevisionKey(firstKey)
			if last, _, err := ParseRevisionKey(lastKey); err == nil && firstErr == nil {
				t.strays = append(t.strays, strayLeaf{s, first, last})
			}
		})
		slices.SortFunc(t.strays, func(a, b strayLeaf) int {
			return cmp.Or(cmp.Compare(a.first.Main, b.first.Main), cmp.Compare(a.first.Sub, b.first.Sub))
		})
	}
	low, _, lowErr := ParseRevisionKey(from)
	high, _, highErr := ParseRevisionKey(to)
	for _, s := range t.strays {
		if highErr == nil && !s.first.Less(high) {
			break
		}
		if lowErr != nil || !s.last.Less(low) {
			in = append(in, s)
		}
	}
	return in
}
