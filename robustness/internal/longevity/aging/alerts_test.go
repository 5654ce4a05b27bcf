package aging

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

func TestAlerts(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool of Prometheus is not in the PATH; on Debian it is in the package prometheus")
	}
	w, target := NewWithT(t), Target{Job: "quoin", Instance: "m", Began: time.Unix(2e9, 0)}
	for i := range 5 {
		target.Scrapes = append(target.Scrapes, Metrics{`peers{to="a"}`: 0, "old_total": 9, "new_total": float64(i), "copy_timestamp_seconds": 2e9 - 100})
	}
	check := func(rules string) Check {
		file := filepath.Join(t.TempDir(), "alerts.yaml")
		w.Expect(os.WriteFile(file, []byte("groups: [{rules: ["+rules+"]}]"), 0o600)).To(Succeed())
		return Evaluate(t.Context(), Record{End: &End{Targets: []Target{target}}}, Criteria{Alerts: file, IgnoreLatency: true}).Of("alerts")
	}
	found := check(`
		{alert: Pending, expr: 'peers{job="quoin"} == 0', for: 1h},
		{alert: Rising, expr: 'increase(new_total[1h]) > 0'},
		{alert: Stale, expr: 'time() - max_over_time(copy_timestamp_seconds[1d:1m]) > 90'}`)
	w.Expect(found.Status).To(Equal(Failed), found.Detail)
	w.Expect(strings.Split(found.Detail, ", ")).To(ConsistOf("Pending", "Rising", "Stale"))
	w.Expect(check(`
		{alert: QuoinSlowPeer, expr: 'peers == 0'},
		{alert: Past, expr: 'increase(old_total[1h]) > 0'},
		{alert: Fresh, expr: 'time() - copy_timestamp_seconds > 110'}`).Status).To(Equal(Passed))
	w.Expect(check(`{alert: Invalid, expr: '('}`).Status).To(Equal(Inconclusive))
}
