package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestStrictRunFailsOnSkips(t *testing.T) {
	c := new(counts)
	c.pass()
	c.skip("lab", "needs root")
	c.skip("wine", "not installed")
	c.failSkips(all, []*regexp.Regexp{regexp.MustCompile("^docker"), regexp.MustCompile("^wine")})
	file := filepath.Join(t.TempDir(), "summary")
	for range 2 {
		if err := c.appendSummary(file, "check"); err != nil {
			t.Fatal(err)
		}
	}
	const want = "### check\n\n1 passed, 1 failed, 1 skipped\n\n" +
		"Failed:\n\n    skipped with --strict: lab: needs root\n\nSkipped:\n\n    wine: not installed\n\n"
	if got, err := os.ReadFile(file); err != nil || string(got) != want+want {
		t.Errorf("got %q, %v; want %q twice", got, err, want)
	}
}

func TestStrictRunAcceptsOnlyTheSkipsThatItsLevelCauses(t *testing.T) {
	for name, tc := range map[string]struct {
		to     level
		reason string
		failed int
	}{
		"a nightly test by day":   {to: all, reason: "slow; set INTEROP_REDIRECT=all"},
		"a nightly test at night": {to: nightly, reason: "slow; set INTEROP_REDIRECT=all", failed: 1},
		"another variable":        {to: all, reason: "set QUOIN_UNKNOWN=all", failed: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := new(counts)
			c.skip("TestSlow", tc.reason)
			if c.failSkips(tc.to, nil); c.failed != tc.failed {
				t.Errorf("%d failures, want %d", c.failed, tc.failed)
			}
		})
	}
}
