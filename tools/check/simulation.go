package main

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"os/exec"
	"regexp"
	"runtime"
)

// simulation runs the simulator. The seeds are derived from the committed source, so every change gets fresh ones, and checking a commit
// again gives the same result. The nightly run picks them at random.
func simulation(c *counts, to level) error {
	if runtime.GOOS != "linux" {
		c.skip("simulation", "the simulator needs Linux")
		return nil
	}
	args, auto := []string{"--for=50m", "--require-rare"}, []string{"--for=10m"}
	if to < nightly {
		trees, err := exec.Command("git", "rev-parse", "HEAD:src", "HEAD:robustness").Output()
		if err != nil {
			return fmt.Errorf("git rev-parse: %w", err)
		}
		hash := fnv.New32a()
		hash.Write(trees)
		first := fmt.Sprint("--first=", hash.Sum32())
		args, auto = []string{"--seeds=200", first}, []string{"--seeds=150", first}
	}
	simulate(c, args)
	simulate(c, append(auto, "--auto"))
	if to == nightly {
		return nil
	}
	// The robustness part runs at night, but any change to the server can break these two of its tests.
	return goTest(c, "", noVet, "-run=^(TestSeedDeterminesTheHistory|TestEveryMutantCompiles)$", "./robustness/sim/campaign", "./robustness/mutants")
}

func simulate(c *counts, args []string) {
	out, err := exec.Command("go", append([]string{"run", "./robustness/cmd/quoin-lab", "sim"}, args...)...).CombinedOutput()
	c.printf("%s", out)
	if err != nil {
		c.fail("simulation", cmp.Or(string(regexp.MustCompile(`(?m)^seed .*`).Find(out)), err.Error()))
	} else {
		c.pass()
	}
}
