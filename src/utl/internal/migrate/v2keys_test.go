package migrate_test

import (
	"bufio"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/storage/v2layout"
	"quoin.dev/utl/internal/migrate"
)

// The files are those of etcd 3.4 with --snapshot-count 10, after requests of all kinds. want.json is what its v2 API had at the end. It can be
// read from any of the snapshots, and from the log alone.
func TestReadV2Keys(t *testing.T) {
	want, err := os.ReadFile("testdata/etcd34/want.json")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("testdata/etcd34/snap/*.snap")
	if err != nil || len(files) != 2 {
		t.Fatalf("snapshots: %v, %v", files, err)
	}
	for n := range len(files) + 1 {
		dir := t.TempDir()
		for _, file := range files[:n] {
			content, err := os.ReadFile(file)
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, filepath.Base(file)), content, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		var got strings.Builder
		out := json.NewEncoder(&got)
		out.SetEscapeHTML(false)
		err := migrate.ReadV2Keys(dir, "testdata/etcd34/wal", func(e v2layout.Exported) error { return out.Encode(e) })
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(strings.NewReader(got.String()))
		for line := range strings.Lines(string(want)) {
			if !lines.Scan() || lines.Text()+"\n" != line {
				t.Fatalf("with %d snapshots: got %s, want %s", n, lines.Text(), line)
			}
		}
		if lines.Scan() {
			t.Errorf("with %d snapshots: too much: %s", n, lines.Text())
		}
	}
}

func TestReadV2KeysReportsDamage(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "0000000000000002-000000000000002c.snap"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, at := range map[string][2]string{"snapshot": {dir, "testdata/etcd34/wal"}, "no log": {t.TempDir(), dir}} {
		if err := migrate.ReadV2Keys(at[0], at[1], func(v2layout.Exported) error { return nil }); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
