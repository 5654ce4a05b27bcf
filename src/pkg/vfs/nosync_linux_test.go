package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestNoSyncPreallocatesNoBlocks(t *testing.T) {
	const size = 16 << 20
	name := filepath.Join(t.TempDir(), "segment")
	f, err := Create(NoSync(OS()), name, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Preallocate(size), f.Preallocate(size/2), f.Close()); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() != size {
		t.Errorf("the file has %d bytes, want %d", info.Size(), size)
	}
	if allocated := info.Sys().(*syscall.Stat_t).Blocks * 512; allocated > size/100 {
		t.Errorf("%d bytes are allocated, want a sparse file", allocated)
	}
}
