package robustness_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/runner"
	"quoin.dev/quoin/robustness/scenario"
)

func TestRobustness(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "robustness")
}

// runTimeout bounds one run, builds and checks included.
const runTimeout = 20 * time.Minute

var _ = Describe("a cluster under faults", func() {
	for n, job := range jobs(uint64(GinkgoRandomSeed())) {
		It(job.Scenario.Name+": "+job.Scenario.What, func(ctx SpecContext) {
			host := hostOf(ctx, n)
			dir := filepath.Join(outputs(), fmt.Sprintf("%s-%d", job.Scenario.Name, job.Seed))
			record, err := runner.Run(ctx, runner.Options{
				Scenario: job.Scenario, Plan: job.Scenario.Plan(job.Seed), Host: host, Dir: dir, Progress: GinkgoWriter,
			})
			if errors.Is(err, build.ErrPrebuilt) {
				Expect(os.RemoveAll(dir)).To(Succeed())
				Skip(err.Error())
			}
			if os.Getenv(reportsVariable) == "" && err == nil && !record.Failed() {
				Expect(os.RemoveAll(dir)).To(Succeed())
			}
			Expect(err).NotTo(HaveOccurred(), "seed %d", job.Seed)
			for _, v := range record.Verdicts {
				for _, f := range v.Findings {
					Fail(fmt.Sprintf("seed %d, %s: %s\nreport: %s", job.Seed, v.Check, f.Text, filepath.Join(dir, report.PageName)))
				}
			}
			for _, end := range record.Ends {
				Expect(end.DataDir).To(BeEmpty(), "the files of members are not kept when nothing was found, which checks that are made again have to know")
			}
		}, SpecTimeout(runTimeout))
	}
})

// jobs is the profile, or with QUOIN_LAB_SHARE=half one half of it, drawn from fresh.
func jobs(fresh uint64) []scenario.Job {
	all := scenario.Profile(fresh)
	if os.Getenv("QUOIN_LAB_SHARE") == "half" {
		return scenario.Half(all, fresh)
	}
	return all
}

// hostOf is what the members of a run are on: every second run has the second choice, where there is one.
func hostOf(ctx context.Context, n int) string {
	if host := os.Getenv("QUOIN_LAB_HOST"); host != "" {
		return host
	}
	hosts := []string{runner.HostContainers, runner.HostNamespaces}
	first, second := hosts[n%2], hosts[1-n%2]
	if runner.CanRun(ctx, first) == nil {
		return first
	}
	if err := runner.CanRun(ctx, second); err != nil {
		Skip(fmt.Sprintf("neither containers nor namespaces are available: %v", runner.CanRun(ctx, runner.HostAuto)))
	}
	return second
}

// reportsVariable names a directory that keeps the reports of all runs. Without it, only runs that did not pass are kept.
const reportsVariable = "QUOIN_LAB_REPORTS"

// outputs returns the parent of the run directories. Under Bazel they are outputs of the test.
func outputs() string {
	dir, err := filepath.Abs(cmp.Or(os.Getenv(reportsVariable), os.Getenv("TEST_UNDECLARED_OUTPUTS_DIR"), filepath.Join(os.TempDir(), "quoin-lab")))
	Expect(err).NotTo(HaveOccurred())
	return dir
}

var _ = ReportAfterSuite("index of the kept reports", func(Report) {
	if os.Getenv(reportsVariable) == "" {
		return
	}
	files, err := filepath.Glob(filepath.Join(outputs(), "*", report.SummaryName))
	Expect(err).NotTo(HaveOccurred())
	var runs []report.Summary
	for _, file := range files {
		s, err := report.Read(filepath.Dir(file))
		Expect(err).NotTo(HaveOccurred())
		runs = append(runs, *s)
	}
	Expect(os.MkdirAll(outputs(), 0o755)).To(Succeed())
	Expect(report.WriteIndex(outputs(), runs)).To(Succeed())
})
