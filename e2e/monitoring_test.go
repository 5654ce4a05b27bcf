package e2e

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"go.yaml.in/yaml/v3"

	"quoin.dev/quoin/e2e/cluster"
)

// monitoring is where the dashboard and the alerts of a release are.
const monitoring = "../release/monitoring"

// metricName finds metrics in an expression; those of other programs, such as up, are not ours to show.
var metricName = regexp.MustCompile(`\b(?:etcd|quoin|grpc|process|go|os|promhttp)_[a-z_]+\b`)

// expressions are those of all alerts and panels.
func expressions() (all []string) {
	GinkgoHelper()
	var rules struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations struct{ Summary, Runbook string }
			}
		}
	}
	data, err := os.ReadFile(filepath.Join(monitoring, "alerts.yaml"))
	Expect(err).NotTo(HaveOccurred())
	Expect(yaml.Unmarshal(data, &rules)).To(Succeed())
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			Expect(r.Annotations.Summary).NotTo(BeEmpty(), r.Alert)
			Expect(r.Annotations.Runbook).To(MatchRegexp(`^[A-Za-z_].*[.]$`), "%s says in sentences what to do", r.Alert)
			all = append(all, r.Expr)
		}
	}
	return append(all, panelExpressions("dashboard.json")...)
}

// panelExpressions are those of one dashboard.
func panelExpressions(file string) (all []string) {
	GinkgoHelper()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	data, err := os.ReadFile(filepath.Join(monitoring, file))
	Expect(err).NotTo(HaveOccurred())
	Expect(json.Unmarshal(data, &dashboard)).To(Succeed())
	for _, p := range dashboard.Panels {
		for _, t := range p.Targets {
			all = append(all, t.Expr)
		}
	}
	return all
}

// metricsIn returns the metrics that expressions use.
func metricsIn(expressions []string) map[string]bool {
	labels := []string{"grpc_service", "grpc_method", "grpc_code", "grpc_type"}
	names := map[string]bool{}
	for _, name := range metricName.FindAllString(strings.Join(expressions, " "), -1) {
		if !slices.Contains(labels, name) {
			names[name] = true
		}
	}
	return names
}

// expectMetrics waits until each metric is exported by one of the servers.
func expectMetrics(wanted map[string]bool, servers []*cluster.Member, path string) {
	GinkgoHelper()
	Eventually(func() (missing []string) {
		var shown strings.Builder
		for _, m := range servers {
			r, err := http.Get(m.ClientURL + path)
			if err != nil {
				return []string{err.Error()}
			}
			_, _ = io.Copy(&shown, r.Body)
			_ = r.Body.Close()
		}
		for name := range wanted {
			needsProc := name == "process_resident_memory_bytes" || strings.HasPrefix(name, "os_fd_")
			if needsProc && runtime.GOOS != "linux" {
				continue
			}
			if !strings.Contains(shown.String(), "\n"+name+" ") && !strings.Contains(shown.String(), "\n"+name+"{") {
				missing = append(missing, name)
			}
		}
		return missing
	}, "30s", "100ms").Should(BeEmpty())
}

var _ = Describe("monitoring", func() {
	It("asks for nothing that members do not show", func() {
		c := start(cluster.Options{Members: 3, Flags: []string{"--metrics=extensive", "--quota-backend-bytes=200000"}})
		cl := connect(c)
		// A range, an alarm and a refusal are shown once there was one.
		_, err := cl.Get(within(time.Minute), "k")
		Expect(err).NotTo(HaveOccurred())
		_, err = cl.Put(within(time.Minute), "k", strings.Repeat("v", 300_000))
		Expect(err).To(MatchError(ContainSubstring("space exceeded")))
		Eventually(func() error {
			_, err := cl.Put(within(time.Minute), "k", strings.Repeat("v", 10_000))
			return err
		}, time.Minute, time.Millisecond).Should(MatchError(ContainSubstring("space exceeded")))

		wanted := metricsIn(expressions())
		Expect(len(wanted)).To(BeNumerically(">", 50))
		delete(wanted, "quoin_tls_expiry_timestamp_seconds") // these ports are without TLS
		delete(wanted, "quoin_member_should_not_lead")       // absent in a healthy cluster
		// The commands of docs/continuous-backup.md check the metrics of quoin-backup.
		maps.DeleteFunc(wanted, func(name string, _ bool) bool { return strings.HasPrefix(name, "quoin_backup_") })
		expectMetrics(wanted, c.Members, "/metrics")
	})

	It("lists every metric of quoin's own in the manual", func() {
		page, err := os.ReadFile(filepath.Join("..", "docs", "metrics.md"))
		Expect(err).NotTo(HaveOccurred())
		served := probe(start(cluster.Options{Members: 1}).Members[0], "/metrics")().Body
		families := regexp.MustCompile(`(?m)^# TYPE (quoin_\w+) (\w+)$`).FindAllStringSubmatch(served, -1)
		Expect(families).NotTo(BeEmpty())
		for _, family := range families {
			Expect(string(page)).To(ContainSubstring("| `%s` | %s |", family[1], family[2]))
		}
	})

	It("asks for nothing that the gRPC proxy does not show", proxyEssential, func() {
		c := start(cluster.Options{Members: 1})
		proxies, err := c.Frontends()
		Expect(err).NotTo(HaveOccurred())
		wanted := metricsIn(panelExpressions("proxy-dashboard.json"))
		Expect(len(wanted)).To(BeNumerically(">", 10))
		expectMetrics(wanted, proxies, "/proxy/metrics")
	})

	It("raises alarms when it should", func() {
		promtool, err := exec.LookPath("promtool")
		if err != nil {
			Skip("promtool of Prometheus is not in the PATH; on Debian it is in the package prometheus")
		}
		for _, args := range [][]string{{"check", "rules", "alerts.yaml"}, {"test", "rules", "alerts_test.yaml"}} {
			command := exec.Command(promtool, args...)
			command.Dir = monitoring
			output, err := command.CombinedOutput()
			Expect(err).NotTo(HaveOccurred(), string(output))
		}
	})
})
