package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// shipped matches every package of the published modules. Those whose tests never wait come last, so that no CPU idles at the end of a run.
var shipped = []string{
	"quoin.dev/server/...", "quoin.dev/proxy/...", "quoin.dev/backup/...", "quoin.dev/ctl/...", "quoin.dev/utl/...",
	"quoin.dev/storage/...", "quoin.dev/client/...", "quoin.dev/pkg/...", "quoin.dev/api/...",
}

// workspace matches every package of every module in the workspace.
var workspace = append([]string{"./..."}, shipped...)

// checked returns the package patterns that a level covers. The quick level covers the shipped code.
// Higher levels add the policy checks, the lab and the tools, whose many dependencies are slow to compile.
func checked(to level) []string {
	if to >= all {
		return workspace
	}
	return append([]string{"./tools/check"}, shipped...)
}

func unit(c *counts, to level) error {
	// On a first run, listing the packages downloads their dependencies. Compile much of the standard library meanwhile.
	var compiling sync.WaitGroup
	compiling.Go(func() { _, _ = output("go", "build", "net/http/httptest", "html/template", "testing") }) // go test reports any error
	list, err := output("go", append([]string{"list"}, checked(to)...)...)
	compiling.Wait()
	if err != nil {
		return err
	}
	return unitTests(c, strings.Fields(list), to)
}

// hasUnitTests reports whether the part unit tests a package at a level.
func hasUnitTests(pkg string, to level) bool {
	suite := strings.HasPrefix(pkg, "quoin.dev/quoin/e2e") || strings.HasPrefix(pkg, "quoin.dev/quoin/robustness") ||
		pkg == chartPackage || pkg == chartArchivePackage
	return !suite && (to == nightly || !slices.Contains(nightlyOnly, pkg))
}

// unitTests tests those of the packages that have unit tests.
func unitTests(c *counts, packages []string, to level) (err error) {
	packages = slices.DeleteFunc(packages, func(p string) bool { return !hasUnitTests(p, to) })
	sortSlowestFirst(packages)
	args := []string{noVet, fmt.Sprint("-p=", concurrency()), fmt.Sprint("-parallel=", concurrency())}
	if to == nightly {
		args = append(args, "-timeout=2h") // for the exhaustive search of package fence
	}
	// The flag -short is part of the key of cached results. So only the packages that read it run again at a higher level.
	var short, full, long []string
	if to == all {
		if long, err = withLongTests(); err != nil {
			return err
		}
	}
	for _, p := range packages {
		if to == nightly || slices.Contains(long, p) {
			full = append(full, p)
		} else {
			short = append(short, p)
		}
	}
	if len(short) > 0 {
		err = goTestWith(c, unitTestEnv(), "", slices.Concat(args, []string{"-short"}, short)...)
	}
	if len(full) > 0 {
		err = errors.Join(err, goTestWith(c, unitTestEnv(), "", slices.Concat(args, full)...))
	}
	return err
}

// unitTestEnv returns the variables that make unit tests cheaper. Real members, in the other parts, run without them.
func unitTestEnv() []string { return append(memoryTempDir(), "GOGC=200") }

// concurrency returns how many packages, and parallel tests of each, run at a time: more than there are CPUs, because some tests mostly wait.
func concurrency() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) + 3 }

// nightlyOnly lists the packages whose tests are slow and rarely fail.
var nightlyOnly = []string{
	"quoin.dev/quoin/internal/chromium", "quoin.dev/quoin/e2e/manual", "quoin.dev/quoin/e2e/platforms",
	"quoin.dev/quoin/tools/release/assemble", "quoin.dev/quoin/tools/release/modproxy", "quoin.dev/quoin/tools/release/tags",
	"quoin.dev/quoin/tools/release/compile", "quoin.dev/quoin/tools/release/internal/publish",
}

// withLongTests returns the packages that read the flag -short.
func withLongTests() ([]string, error) {
	files, err := gitFiles("grep", "--files-with-matches", "--untracked", `testing\.Short()`, "--", "*.go", ":!"+interopDir)
	if err != nil {
		return nil, err
	}
	args := []string{"list", "-find"}
	for _, file := range files {
		args = append(args, "./"+path.Dir(file))
	}
	list, err := output("go", args...)
	return strings.Fields(list), err
}

// slowest lists the packages whose tests take longest. They start first, in reverse order, so that none is left to run alone at the end.
var slowest = []string{"quoin.dev/server/member", "quoin.dev/server/embed"}

func sortSlowestFirst(packages []string) {
	slices.SortStableFunc(packages, func(a, b string) int { return -cmp.Compare(slices.Index(slowest, a), slices.Index(slowest, b)) })
}

// noVet stops go test from repeating some of the vet checks that lint runs on all workspace packages.
const noVet = "-vet=off"

// parallelism is the number of mostly idle tests that run concurrently. It is as many as two cores can sustain.
const parallelism = 3

// Spec labels. Specs with neither label run at the levels all and nightly.
const (
	essentialLabel = "essential" // runs at every level; covers the core features
	nightlyLabel   = "nightly"   // slow, and has not found a bug for a long time
)

func endToEnd(c *counts, to level) error {
	filter := map[level]string{quick: essentialLabel, all: "!" + nightlyLabel}[to]
	processes := parallelism
	if to == quick {
		processes++ // the essential specs are light
	}
	if err := specs(c, suite{dir: "./e2e", filter: filter, processes: processes, timeout: 40 * time.Minute}); err != nil || to == quick {
		return err
	}
	list, err := exec.Command("go", "list", "./e2e/...").Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	const console = "quoin.dev/quoin/e2e/console"
	if to == nightly { // the browser runs alone, since it needs both CPUs
		if err := goTest(c, "", noVet, "-timeout=20m", console); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(strings.Fields(string(list)), func(p string) bool {
		return p == "quoin.dev/quoin/e2e" || p == console || p == kubernetesPackage || p == stackedPackage ||
			to < nightly && slices.Contains(nightlyOnly, p)
	})
	return goTest(c, "", append([]string{noVet, "-timeout=60m", "-skip=" + exampleTests}, others...)...)
}

// exampleTests matches the tests of the part examples. They compile the lab with Bazel and with Nix, which takes all CPUs.
const exampleTests = "^TestLabIn"

// examples runs the examples of docs/lab-ci.md.
func examples(c *counts, _ level) error {
	return goTest(c, "", noVet, "-count=1", "-timeout=60m", "-run="+exampleTests, "./e2e/platforms")
}

// interopDir is a separate module that is not in go.work.
const interopDir = "e2e/interop"

// nightlyInterop matches slow tests of that module which guard no data. They mostly wait for the leases of clients.
const nightlyInterop = "^(TestQuoinClient|TestQuoinClientWithAuth|TestClientsShareLocks|TestProgramsMove|TestNamesOfEtcdsClient)$"

// interop tests that module. Its tests wait most of the time.
func interop(c *counts, to level) error {
	if _, err := os.Stat(interopDir + "/go.mod"); err != nil {
		return err
	}
	args := []string{noVet, "-count=1", fmt.Sprint("-parallel=", parallelism+1), "-timeout=45m"}
	if to == all { // without ./backup, ./bothclients and most of ./migration, which take minutes
		packages := []string{"-skip=" + nightlyInterop, ".", "./parity", "./randomkv", "./redirect"}
		return errors.Join(goTest(c, interopDir, append(args, packages...)...),
			goTest(c, interopDir, append(args, "-run=^TestFaults$|^TestRoundTrip$/3.4", "./parity/faults", "./migration")...))
	}
	seed := cmp.Or(os.Getenv("PARITY_SEED"), time.Now().Format("060102")+"000") // new cases every day
	// The generated faults need the whole machine, so they run afterwards.
	faults := []string{"PARITY_FAULT_SEED=" + cmp.Or(os.Getenv("PARITY_FAULT_SEED"), seed), "PARITY_FAULT_CASES=300"}
	return errors.Join(goTestWith(c, []string{"PARITY_SEED=" + seed}, interopDir, append(args, "-timeout=75m", "./...")...),
		goTestWith(c, faults, interopDir, append(args, "-timeout=60m", "./parity/faults")...))
}

// lab tests `quoin-lab exec` and `longevity`, and runs the lab's essential scenarios in containers, with fixed seeds.
func lab(c *counts, _ level) error {
	if runtime.GOOS == "windows" {
		c.skip("lab", "it needs Linux or macOS")
		return nil
	}
	// These packages mostly wait, so they all run at once.
	err := goTest(c, "", noVet, "-count=1", "-p=4", "-parallel=6", skipLong, longevityPackage+"/...", apptestPackage,
		"./robustness/internal/relay", "./robustness/internal/clientcheck")
	if err != nil {
		return err
	}
	if runtime.GOOS != "linux" {
		c.skip("the lab's scenarios", "they need Linux")
		return nil
	}
	return specs(c, suite{
		dir: "./robustness", filter: essentialLabel, processes: 1, timeout: 20 * time.Minute,
		env: []string{"QUOIN_LAB_HOST=containers"}, args: []string{"-test.run=^TestRobustness$", "-ginkgo.seed=1"},
	})
}

// robustness tests one package at a time, because clusters under fault injection are timing-sensitive and must not compete.
func robustness(c *counts, to level) error {
	if runtime.GOOS != "linux" {
		c.skip("robustness", "it needs Linux")
		return nil
	}
	var share []string
	if to < nightly {
		share = []string{"QUOIN_LAB_SHARE=half"}
	}
	return errors.Join(goTestWith(c, share, "", noVet, "-p=1", "-timeout=90m", skipLong, "./robustness/..."),
		goTestWith(c, []string{"QUOIN_LAB_SEEDS=20"}, "", noVet, "-count=1", "-parallel=10", "-timeout=120m", "-run=^TestSample", apptestPackage))
}

// longevity takes two and a half hours.
func longevity(c *counts, _ level) error {
	return goTestWith(c, []string{"QUOIN_LAB_LONGEVITY=all"}, "", noVet, "-count=1", "-timeout=170m", "-run=^TestLongRun", longevityPackage)
}

const (
	apptestPackage, longevityPackage = "./robustness/internal/apptest", "./robustness/internal/longevity"
	// skipLong skips the tests that run apart from the others: the sample clients of `quoin-lab exec`, which mostly wait and so run many at
	// a time, and those of the part longevity.
	skipLong = "-skip=^(TestSamples|TestSampleServices|TestSampleAPIServer|TestLongRun|TestLongRunsFindLeaks)$"
)
