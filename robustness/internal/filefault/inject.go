package filefault

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/vfs"
)

const sectorBytes, pageBytes = 512, 4096

// target is a file and the damage that is being chosen for it.
type target struct {
	Damage
	fsys          vfs.FS
	data, earlier []byte
	// extents are the parts that are in use.
	extents []extent
}

// extent is a nonempty range of a file.
type extent struct {
	part          string
	offset, bytes int64
}

func (t *target) inject(r *rand.Rand, remembered bool) (err error) {
	if t.data, err = read(t.fsys, t.File, t.Path); err != nil {
		return err
	}
	end := len(bytes.TrimRight(t.data, "\x00 ")) // lineage files are padded with spaces
	if remembered {
		end = min(end, len(t.earlier))
	}
	if end == 0 || remembered && t.Kind == LostWrite {
		return ErrNoTarget
	}
	t.Bytes = pick(r, []int64{sectorBytes, pageBytes})
	if t.File == Database {
		t.extents, t.Bytes = liveExtents(t.data)
	}
	if t.extents == nil {
		t.extents = []extent{{bytes: int64(end)}}
	}
	t.Offset, t.Part = t.place(r)
	if t.File == WAL && r.IntN(4) == 0 { // where damage resembles a torn write
		t.Offset = int64(end - 1 - r.IntN(min(end, 2*sectorBytes)))
	}
	return t.apply(r)
}

// place picks a random byte that is in use. Half of the picks weight all parts equally, so that small buckets are as likely as large ones.
// The other half weight each part by its number of extents.
func (t *target) place(r *rand.Rand) (offset int64, part string) {
	e := pick(r, t.extents)
	if r.IntN(2) == 0 {
		var parts []string
		for _, e := range t.extents {
			if !slices.Contains(parts, e.part) {
				parts = append(parts, e.part)
			}
		}
		part := pick(r, parts)
		e = pick(r, slices.DeleteFunc(slices.Clone(t.extents), func(e extent) bool { return e.part != part }))
	}
	return e.offset + r.Int64N(e.bytes), e.part
}

func (t *target) apply(r *rand.Rand) error {
	switch t.Kind {
	case FlipBit:
		t.Bytes, t.Bit = 1, 1<<r.IntN(8)
		return t.write(t.Offset, []byte{t.data[t.Offset] ^ t.Bit})
	case ZeroBlock:
		t.Offset -= t.Offset % t.Bytes
		return t.write(t.Offset, make([]byte, len(t.block(t.Offset))))
	case SwapBlocks:
		return t.swap(r)
	case LostWrite:
		return t.loseWrite(r)
	case Revert:
		if t.File != Database || len(t.earlier) == 0 { // an older WAL is a rollback, which has its own faults
			return ErrNoTarget
		}
		t.Offset, t.Bytes, t.Part = 0, int64(len(t.earlier)), ""
		return t.write(0, t.earlier)
	case ZeroTail:
		t.Bytes = int64(len(t.data)) - t.Offset
		return t.write(t.Offset, make([]byte, t.Bytes))
	case Empty, Delete:
		t.Offset, t.Part = 0, ""
	}
	t.Bytes = int64(len(t.data)) - t.Offset
	if t.Kind != Delete {
		return t.change(func(f vfs.File) error { return f.Truncate(t.Offset) })
	}
	if err := t.fsys.Remove(t.Path); err != nil {
		return err
	}
	return t.fsys.SyncDir(filepath.Dir(t.Path))
}

// block returns the block at an offset. The last one may be short.
func (t *target) block(offset int64) []byte {
	return t.data[offset:min(offset+t.Bytes, int64(len(t.data)))]
}

func (t *target) swap(r *rand.Rand) error {
	t.Other, _ = t.place(r)
	t.Offset -= t.Offset % t.Bytes
	t.Other -= t.Other % t.Bytes
	a, b := t.block(t.Offset), t.block(t.Other)
	if len(a) != len(b) {
		return ErrNoTarget
	}
	if err := t.write(t.Offset, b); err != nil {
		return err
	}
	return t.write(t.Other, a)
}

// loseWrite reverts a block that is in use and has changed since Remember.
func (t *target) loseWrite(r *rand.Rand) error {
	const draws = 50
	for range draws {
		t.Offset, t.Part = t.place(r)
		t.Offset -= t.Offset % t.Bytes
		old := make([]byte, len(t.block(t.Offset)))
		copy(old, t.earlier[min(t.Offset, int64(len(t.earlier))):])
		if err := t.write(t.Offset, old); !errors.Is(err, ErrNoTarget) {
			return err
		}
	}
	return ErrNoTarget
}

// write overwrites data at offset. It returns ErrNoTarget if the file already has those bytes.
func (t *target) write(offset int64, data []byte) error {
	if bytes.HasPrefix(t.data[offset:], data) {
		return ErrNoTarget
	}
	return t.change(func(f vfs.File) error {
		_, err := f.WriteAt(data, offset)
		return err
	})
}

func (t *target) change(do func(vfs.File) error) error {
	f, err := t.fsys.OpenFile(t.Path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(do(f), f.Sync(), f.Close())
}
