package wal

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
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
	w := create(t, vfs.NewMem(), Options{SegmentBytes: 300})
	must(t, w.Append(state(1, 1, 20), entries(1, 20, 1)), w.Sync(), w.Release(21))
	purged, err := Purge(w.dir, segmentSuffix, 1, w.options)
	must(t, err, w.CheckFiles(), w.Close(), w.CheckFiles())
	NewWithT(t).Expect(purged).To(HaveLen(1))
}
