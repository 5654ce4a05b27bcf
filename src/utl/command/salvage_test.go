package command_test

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

func TestSalvageOfEtcdDirectories(t *testing.T) {
	t.Chdir(golden(t))
	const db = "node1.etcd/member/snap/db"
	want := run("hashkv", db).stdout
	must(t, os.Mkdir("no-wal", 0o700))
	for _, c := range []struct {
		line string
		exit int
		says string
	}{
		{"--data-dir node1.etcd", 128, "--output-dir is required"},
		{"--data-dir node1.etcd --dry-run -w table", 4, "use simple or json"},
		{"--data-dir node1.etcd --dry-run --bump-revision 0", 128, "--bump-revision must be"},
		{"--data-dir node1.etcd --output-dir s36", 1, "not empty"},
		{"--data-dir node1.etcd --dry-run --snapshot corrupt.db", 1, "SHA-256"},
		{"--data-dir node1.etcd --dry-run --wal-dir no-wal", 3, "Lost WAL entries"},
		{"--data-dir s36/node1.etcd --dry-run", 0, "This was a dry run"},
	} {
		got := runAs("quoinutl", append([]string{"salvage"}, strings.Fields(c.line)...)...)
		if got.exit != c.exit || !strings.Contains(got.stdout+got.stderr, c.says) || c.exit == 3 && got.stderr != "" {
			t.Errorf("%s: got %+v, want exit code %d and %q", c.line, got, c.exit, c.says)
		}
	}

	must(t, os.WriteFile(db, nil, 0o600))
	got := runAs("quoinutl", "salvage", "--data-dir", "node1.etcd", "--output-dir", "new", "-w", "json")
	var report struct{ Lossless, Verified bool }
	if err := json.Unmarshal([]byte(got.stdout), &report); err != nil || got.exit != 0 || !report.Lossless || !report.Verified {
		t.Fatalf("got %+v, %v", got, err)
	}
	if got := run("hashkv", "new").stdout; got != want {
		t.Errorf("the WAL yields the hash %s, but etcd's database had %s", got, want)
	}
}

func TestCommandsRejectWrongPageChecksums(t *testing.T) {
	t.Chdir(golden(t))
	if got := run("snapshot", "restore", "s.db", "--data-dir", "sealed"); got.exit != 0 {
		t.Fatal(got)
	}
	const db = "sealed/member/snap/db"
	damaged := bytes.ReplaceAll([]byte(readFile(t, db)), []byte("localhost:2380"), []byte("localhost:2381"))
	must(t, os.WriteFile(db, damaged, 0o600))
	must(t, os.WriteFile("copy.db", damaged, 0o600))
	const ofDir, ofFile = "quoinutl salvage --data-dir sealed --output-dir", "copy it to DIR/member/snap/db and run `quoinutl salvage"
	for line, advice := range map[string]string{
		"snapshot status sealed":   ofDir,
		"hashkv sealed":            ofDir,
		"defrag --data-dir sealed": ofDir,
		"bbolt check sealed":       ofDir,
		"snapshot status copy.db":  ofFile,
		"snapshot restore --skip-hash-check --data-dir new copy.db": ofFile,
		"snapshot restore --skip-hash-check --data-dir new " + db:   ofDir,
	} {
		got := run(strings.Fields(line)...)
		if last := lastLine(got.stderr); got.exit != 1 || !strings.Contains(last, "checksum") || !strings.Contains(last, advice) {
			t.Errorf("%s: exit code %d, said %q", line, got.exit, last)
		}
	}
	if _, err := os.Stat("new"); err == nil || readFile(t, db) != string(damaged) {
		t.Error("a command wrote something")
	}
}
