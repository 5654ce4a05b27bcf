package layout_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"quoin.dev/storage/layout"
)

func TestForeign(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"lost+found", ".snapshot", ".nfs0001", "quota.user", "~snapshot", "#recycle", "member", "lost"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got := layout.ForeignEntries(entries); !slices.Equal(got, []string{"lost", "member"}) {
		t.Errorf("got %q", got)
	}
	if got := layout.ForeignEntries(nil); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}
