package backend

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	. "github.com/onsi/gomega"
)

func TestCheckFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot replace a mapped file")
	}
	for name, tt := range map[string]struct {
		fault func(path, other string) error
		want  string
	}{
		"deleted":     {func(path, _ string) error { return os.Remove(path) }, "deleted or moved"},
		"moved":       {func(path, other string) error { return os.Rename(path, other) }, "deleted or moved"},
		"replaced":    {func(path, other string) error { return os.Rename(other, path) }, "replaced"},
		"overwritten": {overwriteFile, "overwritten"},
	} {
		t.Run(name, func(t *testing.T) {
			other, _ := emptied(t)
			b := open(t, Options{Path: filepath.Join(t.TempDir(), "db")})
			check(t, b.CheckFile())
			check(t, tt.fault(b.o.Path, other))
			NewWithT(t).Expect(b.CheckFile()).To(MatchError(And(ContainSubstring(b.o.Path), ContainSubstring(" was "+tt.want))))
			check(t, b.Abandon())
			check(t, b.CheckFile())
		})
	}
}

func overwriteFile(path, other string) error {
	data, err := os.ReadFile(other)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}

func TestOverwrittenFileIsNotWritten(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot truncate a mapped file")
	}
	other, _ := emptied(t)
	b := open(t, Options{Path: filepath.Join(t.TempDir(), "db")})
	check(t, overwriteFile(b.o.Path, other))
	b.Commit(Applied{Index: 1, Term: 1})
	NewWithT(t).Expect(b.Flush()).To(MatchError(ContainSubstring("was overwritten")))
}

func TestCheckFileDuringDefragmentation(t *testing.T) {
	path, _ := emptied(t)
	var b *Backend
	b = open(t, Options{Path: path, SyncDir: func(string) error { return b.CheckFile() }}) // between the rename and the switch
	_, _, err := b.Defragment(t.Context())
	check(t, err)
	check(t, b.CheckFile())
}
