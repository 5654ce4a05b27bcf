package campaign

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/sim"
)

// TestSimulatorUsesTheChartsGracePeriod reads the manifest that is generated from the chart's default values.
func TestSimulatorUsesTheChartsGracePeriod(t *testing.T) {
	manifest, err := os.ReadFile("../../../release/kubernetes/quoin.yaml")
	if err != nil {
		t.Fatal(err)
	}
	seconds := func(pattern string) time.Duration {
		match := regexp.MustCompile(pattern).FindSubmatch(manifest)
		if match == nil {
			t.Fatalf("the manifest does not match %s", pattern)
		}
		d, _ := time.ParseDuration(string(match[1]) + "s") // it has only digits
		return d
	}
	setup := sim.SetupOf(sim.NewAutoPlan(1))
	if want := seconds(`\n {6}terminationGracePeriodSeconds: (\d+)`); setup.Chart.GracePeriod != want {
		t.Errorf("the grace period is %v, want %v", setup.Chart.GracePeriod, want)
	}
	want := fmt.Sprint("--max-shutdown-delay=", seconds(`ETCD_MAX_SHUTDOWN_DELAY, value: "(\d+)s"`))
	if !slices.Contains(setup.Flags, want) {
		t.Errorf("the flags %v lack %s", setup.Flags, want)
	}
}
