package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"
)

// TestUncached compares reads of any offset and length with those of a bytes.Reader. The file is not synced.
func TestUncached(t *testing.T) {
	data := make([]byte, 2*directReadBytes+777)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	name := filepath.Join(t.TempDir(), "file")
	f, err := Create(OS(), name, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(data); err != nil {
		t.Fatal(err)
	}
	systems := map[string]FS{"os": OS()}
	if directFlag != 0 {
		systems["open refused"] = NewFault(OS(), Rule{Op: OpOpen, Times: 1, Err: syscall.EINVAL})
		systems["read refused"] = NewFault(OS(), Rule{Op: OpRead, Times: 1, Err: syscall.EINVAL})
	}
	for kind, fsys := range systems {
		u, err := OpenUncached(fsys, name)
		if err != nil {
			t.Fatal(kind, err)
		}
		for _, offset := range []int{0, 1, 4095, 4096, directReadBytes + 5, len(data) - 1, len(data), len(data) + 5000} {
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
