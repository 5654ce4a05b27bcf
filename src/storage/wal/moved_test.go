package wal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func TestCheckFiles(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot move a directory with open files")
	}
	for want, fault := range map[string]func(segment string) error{
		"deleted":          os.Remove,
		"deleted or moved": func(s string) error { return os.Rename(filepath.Dir(s), filepath.Dir(s)+".old") },
		"replaced":         func(s string) error { return errors.Join(os.Remove(s), os.WriteFile(s, nil, 0o600)) },
		"truncated":        func(s string) error { return os.Truncate(s, 10) },
	} {
		t.Run(want, func(t *testing.T) {
			w, err := Create(filepath.Join(t.TempDir(), "wal"), []byte("metadata"), Options{SegmentBytes: 300})
			must(t, err)
			defer w.Close()
			must(t, w.Append(state(1, 1, 20), entries(1, 20, 1)), w.Sync(), w.CheckFiles())
			segment := segmentPath(w.dir, 1, 21)
			must(t, w.Release(21), fault(segment))
			g, err := NewWithT(t), w.CheckFiles()
			g.Expect(err).To(MatchError(And(ContainSubstring(segment), ContainSubstring(" was "+want))))
			g.Expect(damage.As(err) != nil).To(Equal(want == "truncated"))
		})
	}
}

func TestCheckFilesIgnoresPurgedSegments(t *testing.T) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 300})
	must(t, w.Append(state(1, 1, 20), entries(1, 20, 1)), w.Sync(), w.Release(21))
	purged, err := Purge(w.dir, segmentSuffix, 1, w.options)
	must(t, err, w.CheckFiles(), w.Close(), w.CheckFiles())
	NewWithT(t).Expect(purged).To(HaveLen(1))
}

// statHook calls before at the first Stat of a file.
type statHook struct {
	vfs.File
	before func()
}

func (f *statHook) Stat() (fs.FileInfo, error) {
	if before := f.before; before != nil {
		f.before = nil
		before()
	}
	return f.File.Stat()
}

func TestCheckFilesAcceptsAnEarlyCut(t *testing.T) {
	for _, when := range []string{"before the check", "during the check"} {
		t.Run(when, func(t *testing.T) {
			w := create(t, vfstest.NewMem(), Options{SegmentBytes: 64 << 10})
			defer w.Close()
			must(t, w.Append(state(1, 1, 20), entries(1, 20, 1)), w.Sync())
			first, used := w.file, w.offset
			cut := func() {
				_, err := w.Cut()
				must(t, err)
			}
			if when == "before the check" {
				cut()
			} else {
				w.held[0].file = &statHook{first, cut}
			}
			must(t, w.CheckFiles(), first.Truncate(used-1))
			NewWithT(t).Expect(w.CheckFiles()).To(MatchError(ContainSubstring("was truncated")))
		})
	}
}
