package main

import "os"

// These packages are tested by their own parts.
const (
	chartPackage        = "quoin.dev/quoin/tools/chart"
	chartArchivePackage = "quoin.dev/quoin/tools/release/internal/helmchart"
	kubernetesPackage   = "quoin.dev/quoin/e2e/kubernetes"
	stackedPackage      = kubernetesPackage + "/stacked"
)

// chart lints and renders the Helm chart. The go command cannot cache the result, because it does not see the files that Helm reads.
func chart(c *counts, _ level) error {
	// The first test builds Helm if it is not cached, and must yield the CPU meanwhile.
	if err := command("go", "test", noVet, "-count=1", "-timeout=40m", "-run=^TestLint$", chartPackage); err != nil {
		return err
	}
	return goTest(c, "", noVet, "-count=1", "-parallel=1", chartPackage, chartArchivePackage)
}

// kubernetes runs the suites on real clusters, one at a time. They skip themselves, with the reason, on a machine that cannot run one.
func kubernetes(c *counts, _ level) error {
	const variable = "QUOIN_KUBERNETES"
	if err := os.Setenv(variable, "1"); err != nil { // the suites inherit it
		return err
	}
	defer os.Unsetenv(variable)
	return goTest(c, "", noVet, "-count=1", "-p=1", "-timeout=150m", kubernetesPackage, stackedPackage, "-ginkgo.timeout=140m")
}
