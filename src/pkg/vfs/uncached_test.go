package vfs_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

// TestUncached compares reads of any offset and length with those of a bytes.Reader. The file is not synced.
func TestUncached(t *testing.T) {
	data := make([]byte, 2*vfs.DirectReadBytes+777)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	name := filepath.Join(t.TempDir(), "file")
	f, err := vfs.Create(vfs.OS(), name, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(data); err != nil {
		t.Fatal(err)
	}
	systems := map[string]vfs.FS{"os": vfs.OS()}
	if vfs.DirectFlag != 0 {
		systems["open refused"] = vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpOpen, Times: 1, Err: syscall.EINVAL})
		systems["read refused"] = vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpRead, Times: 1, Err: syscall.EINVAL})
	}
	for kind, fsys := range systems {
		u, err := vfs.OpenUncached(fsys, name)
		if err != nil {
			t.Fatal(kind, err)
		}
		for _, offset := range []int{0, 1, 4095, 4096, vfs.DirectReadBytes + 5, len(data) - 1, len(data), len(data) + 5000} {
			for _, length := range []int{1, 4096, 5000, len(data)} {
				got, want := make([]byte, length), make([]byte, length)
				n, err := u.ReadAt(got, int64(offset))
				wantN, wantErr := bytes.NewReader(data).ReadAt(want, int64(offset))
				if n != wantN || !errors.Is(err, wantErr) || !bytes.Equal(got, want) {
					t.Errorf("%s: %d bytes at %d: got %d, %v; want %d, %v", kind, length, offset, n, err, wantN, wantErr)
				}
			}
		}
		all, err := io.ReadAll(u)
		if err := errors.Join(err, u.Close()); err != nil || !bytes.Equal(all, data) {
			t.Errorf("%s: read %d bytes: %v", kind, len(all), err)
		}
	}
}
