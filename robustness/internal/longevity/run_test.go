package longevity

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/internal/longevity/aging"
	"quoin.dev/quoin/robustness/mutants"
)

// evaluate runs the scenario on quoin. Its report is kept if QUOIN_LAB_REPORTS is set.
func evaluate(t *testing.T, server build.Spec, o Options, ignoreLatency bool) aging.Verdict {
	if runtime.GOOS != "linux" {
		t.Skip("it needs Linux")
	}
	w := NewWithT(t)
	o.Dir, o.Progress = t.TempDir(), t.Output()
	binary, err := build.Quoin(t.Context(), server)
	w.Expect(err).NotTo(HaveOccurred())
	if reports := os.Getenv("QUOIN_LAB_REPORTS"); reports != "" {
		o.Dir, err = filepath.Abs(filepath.Join(reports, "longevity", t.Name()+time.Now().Format("-150405")))
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(os.MkdirAll(o.Dir, 0o755)).To(Succeed())
		defer os.RemoveAll(DataDir(o.Dir))
	}
	w.Expect(o.UseServer(t.Context(), binary)).To(Succeed())
	w.Expect(Run(t.Context(), o)).To(Succeed())
	record, err := aging.Read(o.Dir)
	w.Expect(err).NotTo(HaveOccurred())
	verdict := aging.Evaluate(t.Context(), record, aging.Criteria{Alerts: ShippedAlerts(), IgnoreLatency: ignoreLatency})
	w.Expect(aging.WriteReport(o.Dir, record, verdict)).To(Succeed())
	t.Logf("seed %d\n%v", o.Seed, verdict)
	return verdict
}

// This is too short to show growth. The load is just enough for the first round to revoke leases.
func TestAMinute(t *testing.T) {
	verdict := evaluate(t, build.Spec{}, Options{Duration: 35 * time.Second, Connections: DefaultConnections / 2, Seed: 1}, true)
	NewWithT(t).Expect(verdict.Status()).To(Equal(aging.Passed))
	NewWithT(t).Expect(verdict.Of("idle").Status).To(Equal(aging.Passed))
}

// long skips a test unless the long runs were requested.
func long(t *testing.T) {
	if os.Getenv("QUOIN_LAB_LONGEVITY") != "all" {
		t.Skip("set QUOIN_LAB_LONGEVITY=all")
	}
}

func TestLongRun(t *testing.T) {
	long(t)
	o := Options{Duration: 2 * time.Hour, Connections: DefaultConnections, Seed: uint64(time.Now().Unix())}
	for _, check := range evaluate(t, build.Spec{}, o, false) {
		optional := check.Name == "alerts" && check.Status == aging.Skipped // The tests of package aging report a missing promtool.
		if check.Status != aging.Passed && !optional {
			t.Error(check)
		}
	}
}

func TestLongRunsFindLeaks(t *testing.T) {
	long(t)
	all, err := mutants.All()
	NewWithT(t).Expect(all, err).To(ContainElement(HaveField("Scenario", mutants.Longevity)))
	for _, m := range all {
		if m.Scenario != mutants.Longevity {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			overlay, err := m.Overlay(t.TempDir(), nil)
			NewWithT(t).Expect(err).NotTo(HaveOccurred())
			verdict := evaluate(t, build.Spec{Overlay: overlay}, Options{Duration: m.Took, Connections: DefaultConnections, Seed: m.Seed}, true)
			NewWithT(t).Expect(verdict.Of(m.Check).Status).To(Equal(aging.Failed))
		})
	}
}
