package command

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

func (s *site) restored(args ...string) *backend.View {
	dir := s.fresh()
	s.expect(0, "Restored", append([]string{"restore", "--data-dir", dir}, args...)...)
	b := must(backend.Open(backend.Options{Path: filepath.Join(dir, "member", "snap", "db"), ReadOnly: true}))
	v := b.View()
	s.t.Cleanup(func() { v.Close(); _ = b.Close() })
	return v
}

func TestRestoreCreatesTheLeasesOfLiveKeys(t *testing.T) {
	s := newSite(t)
	stop := s.run()
	s.put(5, "a")
	s.put(3600, "a")
	s.put(-1, "b")
	stop()
	got := ""
	for _, l := range must(schema.Leases(s.restored())) {
		got += fmt.Sprintf("%d:%d ", l.ID, l.TTL)
	}
	if want := "3600:3600 -1:60 "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDifferentStatesGetDifferentIDs(t *testing.T) {
	s := newSite(t)
	stop := s.run()
	s.put(0, "a")
	stop()
	id := func(args ...string) uint64 { return must(schema.Members(s.restored(args...)))[0].ID }
	if newest := id(); newest != id("--revision=2", "--bump-revision=1000000000") || newest == id("--revision=1") || newest == id("--bump-revision=0") {
		t.Error("the member ID does not follow the restored state")
	}
}

func TestDefaultBumpPassesAnEarlierRestore(t *testing.T) {
	for highest, want := range map[int64]uint64{100: 1e9, 5000: 1e9, 1e9 + 50: 2e9, 1e9 + 5000: 2e9} {
		if got := defaultBump(100, highest); got != want {
			t.Errorf("highest revision %d: got %d, want %d", highest, got, want)
		}
	}
}

// A salvage would apply the entries after that position, although the increments contain their rows.
func TestFetchWithIncrementsDropsTheRaftPosition(t *testing.T) {
	s := newSite(t)
	s.db.Commit(backend.Applied{Index: 7, Term: 2})
	stop := s.run()
	s.put(0, "a")
	stop()
	for revision, want := range map[string]uint64{"1": 2, "2": 1} {
		file := s.fresh()
		s.expect(0, "Wrote", "fetch", file, "--revision", revision)
		b := must(backend.Open(backend.Options{Path: file, ReadOnly: true}))
		if _, term := b.Applied(); term != want {
			t.Errorf("revision %s: got term %d, want %d", revision, term, want)
		}
		must(0, b.Close())
	}
}

func TestDamageToAnyFileFailsTheRestore(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		s := newSite(t)
		if key := s.fresh(); encrypted {
			s.expect(0, "age1", "keygen", key)
			s.env["QUOIN_BACKUP_AGE_IDENTITY"] = key
		}
		stop := s.run()
		s.put(0, "a")
		stop()
		for _, pattern := range []string{"*.db*", "*.inc*", "full_*", "increment_*"} {
			name := s.files(pattern)[0]
			whole := must(os.ReadFile(name))
			flipped := func(i int) []byte { return slices.Concat(whole[:i], []byte{^whole[i]}, whole[i+1:]) }
			for _, damaged := range [][]byte{nil, whole[:len(whole)/2], flipped(0), flipped(len(whole) - 1), append(whole, 'x')} {
				must(0, os.WriteFile(name, damaged, 0o600))
				dir := s.fresh()
				s.expect(1, filepath.Base(name), "restore", "--data-dir", dir)
				if _, err := os.Stat(dir); err == nil {
					t.Errorf("%s: the failed restore left its directory", name)
				}
			}
			must(0, os.WriteFile(name, whole, 0o600))
		}
		file := s.fresh()
		s.expect(0, "1 key", "fetch", file)
		s.expect(1, "already exists", "fetch", file)
	}
}

// Backups outlive the program that made them. Never regenerate testdata/format1.
func TestFormat1Restores(t *testing.T) {
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		t.Skip("its databases are little-endian")
	}
	s := newSite(t)
	s.env["QUOIN_BACKUP_FROM"], s.env["QUOIN_BACKUP_AGE_IDENTITY"] = "testdata/format1", "testdata/format1.key"
	s.expect(0, "revision 4 ", "fetch", s.fresh(), "--copy=20261225T110414.860Z-5a688b5f", "--revision=4") // compares the recorded hash
	s.expect(0, "revision 2 ", "fetch", s.fresh(), "--at=2026-12-25T11:04:17.864Z")
	if leases := must(schema.Leases(s.restored("--at=2026-12-25 12:04:17.865+01:00"))); len(leases) != 1 || leases[0].TTL != 600 {
		t.Errorf("got %v", leases)
	}
	// A member that bootstraps from a backup can pass only variables.
	s.env["QUOIN_BACKUP_AT"], s.env["QUOIN_BACKUP_TIMELINE"] = "2026-12-25T11:04:17.864Z", "cdf818194e3a8c32-1"
	s.expect(0, "revision 2 ", "fetch", s.fresh())
	s.env["QUOIN_BACKUP_TIMELINE"] = "cdf818194e3a8c32-2"
	s.expect(1, "cdf818194e3a8c32-2", "fetch", s.fresh())
}

func TestManifestLimit(t *testing.T) {
	s := newSite(t)
	s.expect(0, "", "once", "--verify=false")
	name := s.files("full_*")[0]
	manifest := must(os.ReadFile(name))
	manifest = append(manifest, bytes.Repeat([]byte{' '}, 1<<20-len(manifest))...)
	must(0, os.WriteFile(name, manifest, 0o600))
	s.expect(0, "", "fetch", s.fresh())
	must(0, os.WriteFile(name, append(manifest, ' '), 0o600))
	s.expect(1, "larger than 1 MiB", "fetch", s.fresh())
}

func TestTooManyManifestsCanStillBeRestored(t *testing.T) {
	s := newSite(t)
	s.env["QUOIN_BACKUP_MAX_MANIFESTS"] = "1"
	for range 2 {
		s.expect(0, "", "once", "--keep=1h")
	}
	s.expect(1, "add --max-manifests=0", "list")
	s.expect(1, "add --max-manifests=0", "fetch", s.fresh())
	s.expect(0, "", "fetch", s.fresh(), "--max-manifests=0")
}
