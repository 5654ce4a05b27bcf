// Package transcript runs tests whose cases are text files of inputs and expected outputs.
//
// A file holds any number of cases. A blank line ends each:
//
//	# A comment explains the case.
//	one or more lines of input
//	----
//	the expected output
//
// With the flag -update, a test rewrites the expected outputs. Only tests may import this package.
package transcript

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const separator = "----"

var update = flag.Bool("update", false, "rewrite the expected outputs in transcripts")

// Run runs each *.txt file in dir as a subtest, and calls eval for its cases in order. The input
// has no comments and no final newline. Final newlines of the output are ignored, and it must not
// contain a blank line.
func Run(t *testing.T, dir string, eval func(t *testing.T, input string) string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil {
		t.Fatal(err)
	}
	if len(paths) == 0 {
		t.Fatalf("no transcripts in %s", dir)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			runFile(t, path, func(input string) string { return eval(t, input) })
		})
	}
}

func runFile(t *testing.T, path string, eval func(string) string) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	updated, mismatches, err := replay(string(text), eval)
	if err != nil {
		t.Fatalf("%s:%v", path, err)
	}
	if *update {
		if err := os.WriteFile(path, []byte(updated), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, m := range mismatches {
		t.Errorf("%s:%s\nIf the change is intended, run the test with -update.", path, m)
	}
}

// replay evaluates the cases in text, and returns text with the actual outputs. Each mismatch, and
// the error, starts with a line number.
func replay(text string, eval func(string) string) (updated string, mismatches []string, err error) {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	blocks := strings.Split(strings.TrimRight(text, "\n"), "\n\n")
	next := 1
	for i, block := range blocks {
		lines := strings.Split(block, "\n")
		first := next
		next += len(lines) + 1
		at := slices.Index(lines, separator)
		if at < 0 {
			if withoutComments(lines) != "" {
				return "", nil, fmt.Errorf("%d: the input is not followed by %q", first, separator)
			}
			continue
		}
		if slices.Contains(lines[at+1:], separator) {
			return "", nil, fmt.Errorf("%d: the case is not followed by a blank line", first)
		}
		input, want := withoutComments(lines[:at]), strings.Join(lines[at+1:], "\n")
		got := strings.TrimRight(eval(input), "\n")
		if strings.Contains("\n"+got, "\n\n") {
			return "", nil, fmt.Errorf("%d: the output contains a blank line:\n%s", first, got)
		}
		if got != want {
			mismatches = append(mismatches, fmt.Sprintf("%d:\n%s\ngot:\n%s\nwant:\n%s", first, input, got, want))
		}
		blocks[i] = strings.TrimRight(strings.Join(lines[:at+1], "\n")+"\n"+got, "\n")
	}
	return strings.Join(blocks, "\n\n") + "\n", mismatches, nil
}

func withoutComments(lines []string) string {
	ignored := func(line string) bool { return line == "" || strings.HasPrefix(line, "#") }
	return strings.Join(slices.DeleteFunc(slices.Clone(lines), ignored), "\n")
}
