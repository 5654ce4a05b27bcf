package sample

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report"
)

// WriteReport writes the report of a run and its server logs, and returns the directory.
func WriteReport(t testing.TB, r *history.Record) string {
	t.Helper()
	dir := t.TempDir()
	WriteLogs(t, dir, r)
	if err := report.Write(dir, r); err != nil {
		t.Fatal(err)
	}
	return dir
}

// WriteIndex writes an index of three runs, of which the second failed, and returns its directory.
func WriteIndex(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	var runs []report.Summary
	for i, name := range []string{"a b", "second", "third"} {
		r := Record(uint64(i), 300)
		r.Scenario = name
		if name == "second" {
			WithFindings(r)
		}
		if name == "third" {
			r.Verdicts = r.Verdicts[:3]
		}
		dir := filepath.Join(root, name+"-1")
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := report.Write(dir, r); err != nil {
			t.Fatal(err)
		}
		s, err := report.Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, *s)
	}
	if err := report.WriteIndex(root, runs); err != nil {
		t.Fatal(err)
	}
	return root
}

// WriteLogs writes a server log for each member, and the visualization.
func WriteLogs(t testing.TB, dir string, r *history.Record) {
	t.Helper()
	for _, m := range r.Members {
		var b strings.Builder
		for at := time.Duration(0); at < r.Duration; at += 60 * time.Millisecond {
			level, message := "info", "took a snapshot of the log"
			if at > partitioned && at < partitioned+time.Second {
				level, message = "warn", "lost connection to a member"
			}
			fmt.Fprintf(&b, `{"level":%q,"ts":%q,"caller":"raftnode/core.go:120","msg":%q,"local-member-id":"8e9e05c52164694d","index":%d}`+"\n",
				level, started.Add(at).Format("2006-01-02T15:04:05.999999Z0700"), message, at/time.Millisecond)
		}
		WriteFile(t, filepath.Join(dir, m.LogFile), b.String())
	}
	WriteFile(t, filepath.Join(dir, "linearizable-k3.html"), "<!doctype html><title>picture</title><p>the picture of porcupine")
}

// WriteFile writes a file or fails the test.
func WriteFile(t testing.TB, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
