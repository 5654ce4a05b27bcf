package platforms

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/quoin/tools/release/spec"
)

// keepers are the packages that keep files. Tests that are long and stay in memory, or say nothing about Windows, are skipped.
var keepers = []struct{ dir, skip string }{
	{"src/pkg/vfs", "^$"},
	{"src/storage/snap", "^$"},
	{"src/storage/wal", "PowerCut|FlippedBits|Golden|Tail"},
	{"src/storage/backend", "DamagedFiles|CloseDuring|FileBuilder|AgainstModel|DefragmentedSize|NoRoomFor"},
}

// TestWindows runs the tests of what keeps files, and a member: Windows has other rules for files that are open, locked or mapped.
func TestWindows(t *testing.T) {
	tests, m := make([]string, len(keepers)), &machine{arch: "amd64"}
	m.wine = newWine(t, func() {
		for i, p := range keepers {
			tests[i] = testsOf(t, p.dir)
		}
		m.binaries = compiled(t, release(t), spec.Platform{OS: "windows", Arch: "amd64"})
	})
	for i, p := range keepers {
		t.Run(path.Base(p.dir), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			cmd := m.wine.command(ctx, tests[i], "-test.skip="+p.skip)
			cmd.Dir = filepath.Join(root, p.dir) // for testdata
			out, err := cmd.CombinedOutput()
			NewWithT(t).Expect(err).NotTo(HaveOccurred(), string(out))
		})
	}
	t.Run("member", func(t *testing.T) { windowsMember(t, m) })
}

// windowsMember lets a member begin new segments of its log, which it prepares under another name, defragment its database while
// that is in use, and come back after it was killed. Then its files are worked on offline.
func windowsMember(t *testing.T, m *machine) {
	g := NewWithT(t)
	dir := filepath.Join(t.TempDir(), "data")
	segments := func() int {
		names, err := filepath.Glob(filepath.Join(dir, "member", "wal", "*.wal"))
		g.Expect(err).NotTo(HaveOccurred())
		return len(names)
	}
	for round := range 2 {
		s := m.serve(t, dir)
		cl, err := client.New(client.Config{Endpoints: []string{s.ClientURL}, Logger: zap.NewNop()})
		g.Expect(err).NotTo(HaveOccurred())
		value := strings.Repeat("v", 1<<20)
		for i := range 65 { // a segment has 64 MB
			_, err := cl.Put(t.Context(), fmt.Sprint("key", i%3), value)
			g.Expect(err).NotTo(HaveOccurred(), s.Log)
		}
		g.Expect(segments()).To(BeNumerically(">=", round+2))
		now, err := cl.Get(t.Context(), "key0")
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(now.Kvs[0].Version).To(BeEquivalentTo((round + 1) * 22))
		_, err = cl.Compact(t.Context(), now.Header.Revision, client.WithCompactPhysical())
		g.Expect(err).NotTo(HaveOccurred())
		_, err = cl.Defragment(t.Context(), s.ClientURL)
		g.Expect(err).NotTo(HaveOccurred(), s.Log)
		status, err := cl.Status(t.Context(), s.ClientURL)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(status.DbSize).To(BeNumerically("<", 5<<20))
		g.Expect(s.ctl("put", "greeting", "hello")).To(Equal("OK"))
		g.Expect(cl.Close()).To(Succeed())
		s.kill()
	}

	s := m.serve(t, dir)
	g.Expect(s.ctl("get", "greeting")).To(Equal("greeting\nhello"))
	copied := filepath.Join(t.TempDir(), "copy.db")
	s.ctl("snapshot", "save", copied)
	s.kill()
	for _, args := range [][]string{
		{"defrag", "--data-dir=" + dir},
		{"snapshot", "status", copied},
		{"snapshot", "restore", copied, "--data-dir=" + dir + "2"},
	} {
		out, err := m.command("quoinutl", args...).CombinedOutput()
		g.Expect(err).NotTo(HaveOccurred(), "%v: %s", args, out)
	}
	s = m.serve(t, dir+"2")
	g.Expect(s.ctl("get", "greeting")).To(Equal("greeting\nhello"))
	s.kill()
}
