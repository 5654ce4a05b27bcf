package apptest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"quoin.dev/quoin/internal/build"
)

// samples maps each sample client to the fault that finds its bug.
var samples = map[string]string{
	"cache": "compacted-watch", "config": "isolated-member", "counter.py": "lost-response",
	"journal": "nospace", "leader": "lost-lease", "poller": "silent-connection",
}

// TestSamples runs each sample with as many seeds as QUOIN_LAB_SEEDS says, and with a tenth of them on etcd.
func TestSamples(t *testing.T) {
	seeds, _ := strconv.Atoi(os.Getenv("QUOIN_LAB_SEEDS"))
	if seeds == 0 {
		t.Skip("set QUOIN_LAB_SEEDS to a number, such as 20")
	}
	t.Run("quoin", func(t *testing.T) { testSamples(t, "quoin", seeds) })
	t.Run("etcd", func(t *testing.T) {
		testSamples(t, must(build.Static(t.Context(), must(build.Pinned(build.EtcdServer)))), max(1, seeds/10))
	})
}

func testSamples(t *testing.T, server string, seeds int) {
	for seed := 1; seed <= seeds; seed++ {
		for name, fault := range samples {
			run := func(variant string, args []string, code int, text string) {
				t.Run(fmt.Sprintf("%s/%s/%d", variant, name, seed), func(t *testing.T) {
					t.Parallel()
					newLab(t, append([]string{"--server=" + server, fmt.Sprint("--seed=", seed)}, args...)...).expect(code, text)
				})
			}
			only := []string{"--timeout=60s", "--faults=" + fault}
			run("buggy", append(only, sample(name, 45)...), 1, "BUG: ")
			run("fixed", append(only, sample(name, 15, "--fixed")...), 0, "after "+fault)
			run("all-faults", sample(name, 90, "--fixed"), 0, "PASSED") // A round takes about 80 s.
		}
	}
}

// sample returns the command line of a sample.
func sample(name string, seconds int, flags ...string) []string {
	if filepath.Ext(name) == ".py" {
		return append([]string{"python3", must(filepath.Abs("../../samples/" + name)), fmt.Sprint("--seconds=", seconds)}, flags...)
	}
	return append(append([]string{"samples", fmt.Sprintf("--for=%ds", seconds)}, flags...), name)
}
