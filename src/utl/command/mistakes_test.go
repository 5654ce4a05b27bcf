package command_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"strings"
	"testing"

	"quoin.dev/utl/command"
)

// Every command that reads a store file says what another file is, and what to do.
func TestFilesThatAreNoStore(t *testing.T) {
	t.Chdir(golden(t))
	snapshot := []byte(readFile(t, "s.db"))
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write(snapshot)
	must(t, z.Close())
	const log = "node1.etcd/member/wal/0000000000000000-0000000000000000.wal"
	for name, data := range map[string][]byte{
		"gzip": zipped.Bytes(), "age": []byte("age-encryption.org/v1\n\x91\x03"), "page": []byte("<!DOCTYPE html>"), "empty": {}, "text": []byte("hello\n"),
		"noise": bytes.Repeat([]byte{0x91, 0x03, 0xe2}, 20000), "cut": snapshot[:20000], "cut-elsewhere": snapshot[:8192*3],
	} {
		must(t, os.WriteFile(name, data, 0o600))
	}
	must(t, os.Mkdir("folder", 0o700))
	must(t, os.MkdirAll("emptied/member/snap", 0o700))
	must(t, os.WriteFile("emptied/member/snap/db", nil, 0o600))
	for name, want := range map[string]string{
		"gzip":          "gzip has an unknown format; if it is encrypted or compressed, decrypt or decompress it",
		"age":           "age has an unknown format; if it is encrypted or compressed",
		"page":          "page is a text file; specify a snapshot",
		"empty":         "empty is empty: ",
		"text":          "text is a text file; specify a snapshot",
		"noise":         "noise has an unknown format; if it is encrypted or compressed, decrypt or decompress it",
		"cut":           "cut is corrupt (the file is truncated: 17 pages of 4096 bytes expected",
		"cut-elsewhere": "cut-elsewhere is corrupt (the file is truncated",
		log:             "is a WAL segment; specify a snapshot",
		"folder":        "folder is a directory",
	} {
		for _, command := range []string{"snapshot status", "snapshot restore --data-dir new", "snapshot restore --skip-hash-check --data-dir new", "hashkv", "bbolt check", "bbolt buckets", "bbolt dump"} {
			got := run(append(strings.Fields(command), name)...)
			last := lastLine(got.stderr)
			if got.exit != 1 || !strings.HasPrefix(last, "Error: ") || !strings.Contains(last, want) {
				t.Errorf("%s %s: exit code %d, said %q, want %q", command, name, got.exit, last, want)
			}
			if _, err := os.Stat("new"); err == nil {
				t.Fatalf("%s %s left a directory", command, name)
			}
		}
	}
	for line, want := range map[string]string{
		"snapshot restore node1.etcd --data-dir new":                "node1.etcd is a data directory; specify a snapshot or node1.etcd/member/snap/db",
		"snapshot restore node1.etcd/member/snap/db --data-dir new": "is a database file without a checksum, such as member/snap/db; use --skip-hash-check",
		"snapshot restore corrupt.db --data-dir new":                "corrupt.db was corrupted or modified after it was saved",
		"snapshot status corrupt.db":                                "corrupt.db was corrupted or modified after it was saved",
		"bbolt check corrupt.db":                                    "corrupt.db was corrupted or modified after it was saved",
		"defrag --data-dir emptied":                                 "emptied/member/snap/db is empty: ",
		"migrate --data-dir emptied --target-version 3.6":           "emptied/member/snap/db is empty: ",
		"hashkv corrupt.db":                                         "corrupt.db was corrupted or modified after it was saved",
		"wal dump folder":                                           "no WAL segments in folder; specify a data directory",
		"wal dump s.db":                                             "s.db is a file (a bbolt database); specify a data directory",
		"wal dump " + log:                                           "is a single WAL segment; specify its directory, node1.etcd/member/wal",
		"wal snapshots folder":                                      "folder contains no .snap files and is not a data directory",
	} {
		if got := run(strings.Fields(line)...); got.exit != 1 || !strings.Contains(lastLine(got.stderr), want) {
			t.Errorf("%s: exit code %d, said %q, want %q", line, got.exit, lastLine(got.stderr), want)
		}
	}
}

// Scripts match the start of etcdutl's error, wherever the snapshot is corrupt.
func TestRestoreReportsTheChecksumFirst(t *testing.T) {
	t.Chdir(golden(t))
	for name, c := range map[string]struct {
		offset int
		data   []byte
		detail string
	}{
		"zeroed start":      {0, make([]byte, 512), "zeros"},
		"text at the start": {0, bytes.Repeat([]byte("x"), 1024), "is a text file"},
		"both meta pages":   {0, bytes.Repeat([]byte{0x91}, 8192), "use another snapshot"},
		"data page":         {9000, []byte{0xff}, "use another snapshot"},
	} {
		snapshot := []byte(readFile(t, "s.db"))
		copy(snapshot[c.offset:], c.data)
		must(t, os.WriteFile("damaged.db", snapshot, 0o600))
		got := runAs("quoinutl", "snapshot", "restore", "damaged.db", "--data-dir", "new")
		if last := lastLine(got.stderr); got.exit != 1 || !strings.HasPrefix(last, "Error: expected sha256 [") || !strings.Contains(last, c.detail) {
			t.Errorf("%s: exit code %d, error %q", name, got.exit, last)
		}
		if _, err := os.Stat("new"); err == nil {
			t.Fatalf("%s: the restore left a directory", name)
		}
	}
}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return lines[len(lines)-1]
}

// No mistake in a command line ends with success.
func TestCommandsThatAreNotThere(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"snapshot":              "quoinutl snapshot requires a subcommand",
		"-w json":               "quoinutl requires a subcommand",
		"bbolt -w json":         "quoinutl bbolt requires a subcommand",
		"restore x.db":          "quoinutl snapshot restore",
		"status x.db":           "quoinutl snapshot status",
		"verify x.db":           "quoinutl bbolt check",
		"snapshot frob":         `unknown command "frob" for "quoinutl snapshot"`,
		"-w json snapshot frob": `unknown command "frob"`,
		"snapshot -w json frob": `unknown command "frob"`,
		"snapshot rstore x.db":  "Did you mean this?\n\trestore",
		"snapshot save x.db":    "quoinctl snapshot save FILE",
		"wal frob":              "unknown command",
		"bbolt frob":            "unknown command",
		"help frob":             `unknown command "frob" for "quoinutl"`,
		"help snapshot frob":    `unknown command "frob" for "quoinutl snapshot"`,
		"put a b":               "This command needs a running cluster. Use: quoinctl put",
		"backup --data-dir x":   "The backup command was for etcd 2",
	} {

		got := runAs("quoinutl", strings.Fields(line)...)
		if got.exit == 0 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: exit code %d, stderr %q, want %q", line, got.exit, got.stderr, want)
		}
	}
	for _, line := range []string{"snapshot --help", "help snapshot restore", "wal -h", ""} {
		if got := runAs("quoinutl", strings.Fields(line)...); got.exit != 0 {
			t.Errorf("%q: exit code %d, stderr %q", line, got.exit, got.stderr)
		}
	}
}

// What can not be printed is no success, and neither is a question about nothing.
func TestNothingWasShown(t *testing.T) {
	t.Chdir(golden(t))
	for _, line := range []string{"version", "--help", "help snapshot", "snapshot status s.db", "completion bash"} {
		var stderr bytes.Buffer
		code := command.Run(t.Context(), command.Process{Name: "quoinutl", Args: strings.Fields(line), Stdout: fullDisk{}, Stderr: &stderr})
		if code != 6 || !strings.Contains(stderr.String(), "full") {
			t.Errorf("%s: exit code %d, stderr %q", line, code, stderr.String())
		}
	}
	for line, want := range map[string]string{
		"bbolt dump s.db meta nosuch":         "bucket not found: nosuch",
		"wal dump node1.etcd --from 9 --to 3": "--from must not be greater than --to",
	} {
		if got := run(strings.Fields(line)...); got.exit == 0 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: exit code %d, stderr %q, want %q", line, got.exit, got.stderr, want)
		}
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("the disk is full") }

// Values as manifests and templates leave them, as the server takes them with the same flags.
func TestValuesInQuotes(t *testing.T) {
	t.Chdir(golden(t))
	if got := run("snapshot", "status", "s.db", "-w", `"JSON"`); got.exit != 0 || !strings.HasPrefix(got.stdout, "{") {
		t.Errorf("got %+v", got)
	}
	for _, line := range [][]string{{"defrag", `--data-dir="node1.etcd" `}, {"migrate", "--data-dir=node1.etcd", "--target-version=v3.7"}} {
		if got := run(line...); got.exit != 0 {
			t.Errorf("%q: got %+v", line, got)
		}
	}
	got := run("snapshot", "restore", "s.db", `--data-dir="new"`, "--name='a'", `--initial-cluster=a="http://h:1", b=http://h:2,`, `--initial-advertise-peer-urls="http://h:1",`)
	if got.exit != 0 {
		t.Fatal(got.stderr)
	}
	if _, err := os.Stat("new/member/snap/db"); err != nil {
		t.Error(err)
	}
	for line, want := range map[string]string{
		"--initial-advertise-peer-urls=http://h:1/": "--initial-advertise-peer-urls: URL must not contain a path",
		"--initial-cluster=http://h:1":              "want NAME=http://HOST:PORT",
		"--name=A":                                  `couldn't find local name "A" in the initial cluster configuration: it is default=http://localhost:2380`,
	} {
		if got := run("snapshot", "restore", "s.db", "--data-dir=other", line); got.exit == 0 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v", line, got)
		}
	}
}

// Scripts have these mistakes, because etcdutl runs with them.
func TestMistakesThatEtcdutlAccepts(t *testing.T) {
	t.Chdir(golden(t))
	for _, line := range []string{
		"version x", "defrag --data-dir node1.etcd x", "hashkv s.db --rev=-1",
		"snapshot restore s.db --data-dir=a --initial-cluster-token=a'",
		"snapshot restore s.db --data-dir=b --initial-cluster=default=http://localhost:2380,,b=http://localhost:1",
	} {
		if got := run(strings.Fields(line)...); got.exit != 0 || !strings.HasPrefix(got.stderr, "Warning: ") {
			t.Errorf("%s: got %+v", line, got)
		}
	}
}
