package main

import (
	"io"
	"strings"
	"testing"

	"quoin.dev/quoin/tools/internal/trial"
)

func TestOnlyAMissingBuilderIsSkipped(t *testing.T) {
	const installed = `[ "$1" != --version ] || exit 0; `
	for name, tt := range map[string]struct {
		part                  func(*counts, level) error
		script, failure, skip string
	}{
		"stale hash":       {part: flake, script: installed + "echo error: hash mismatch; exit 1", failure: "hash mismatch"},
		"undeclared input": {part: bazelTests, script: installed + "echo //a:a_test FAILED in 1s; exit 3", failure: "//a:a_test"},
		"no Nix":           {part: flake, script: "echo no mirror; exit 1", skip: "no mirror"},
		"no Bazel":         {part: bazelTests, script: "echo no mirror; exit 1", skip: "no mirror"},
		"success":          {part: flake, script: "exit 0"},
	} {
		t.Run(name, func(t *testing.T) {
			trial.Command(t, "builder", tt.script)
			defer func(b, n *builder) { bazel, nix = b, n }(bazel, nix)
			bazel, nix = newBuilder("builder", ""), newBuilder("builder", "")
			c := &counts{out: io.Discard}
			c.check(part{run: tt.part}, all)
			matches := func(lines []string, want string) bool {
				return (len(lines) > 0) == (want != "") && strings.Contains(strings.Join(lines, "\n"), want)
			}
			if !matches(c.failures, tt.failure) || !matches(c.skips, tt.skip) {
				t.Errorf("failures %q, want %q; skips %q, want %q", c.failures, tt.failure, c.skips, tt.skip)
			}
		})
	}
}
