package aging

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"quoin.dev/pkg/input"
)

// latencyAlerts match whenever the machine stalls.
var latencyAlerts = []string{
	"QuoinSlowFsync", "QuoinDiskStalled", "QuoinSlowPeer", "QuoinSlowCalls", "QuoinLateHeartbeats", "QuoinMemberShouldNotLead",
}

// rule omits the field "for", so that an alert fires as soon as its condition holds.
type rule struct{ Alert, Expr string }

type object = map[string]any

// checkAlerts evaluates the alerts on the final scrapes only. The faults before them would rightly raise some.
func (r Record) checkAlerts(ctx context.Context, c Criteria) (Status, string) {
	switch _, err := exec.LookPath("promtool"); {
	case r.End == nil:
		return Skipped, unfinished
	case c.Alerts == "":
		return Skipped, "there is no rule file; pass --alerts"
	case err != nil:
		return Skipped, "Prometheus's promtool is not in PATH"
	}
	rules, err := readRules(c)
	if err != nil {
		return Inconclusive, err.Error()
	}
	switch names, err := firing(ctx, rules, r.End.Targets); {
	case err != nil:
		return Inconclusive, err.Error()
	case len(names) > 0:
		return Failed, strings.Join(names, ", ")
	}
	return Passed, fmt.Sprintf("none of %d is pending or firing", len(rules))
}

func readRules(c Criteria) (rules []rule, err error) {
	text, err := input.Settings.ReadText(c.Alerts)
	if err != nil {
		return nil, err
	}
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Alerts, err)
	}
	for _, group := range file.Groups {
		rules = append(rules, group.Rules...)
	}
	if len(rules) == 0 {
		return nil, fmt.Errorf("%s has no rules", c.Alerts)
	}
	return slices.DeleteFunc(rules, func(r rule) bool { return c.IgnoreLatency && slices.Contains(latencyAlerts, r.Alert) }), nil
}

var alertName = regexp.MustCompile(`alertname="(\w+)"`)

// firing runs a promtool test that expects no alerts, and returns those that it lists instead.
func firing(ctx context.Context, rules []rule, targets []Target) (names []string, err error) {
	dir, err := os.MkdirTemp("", "quoin-lab-alerts-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var input []object
	seconds := 0
	for _, t := range targets {
		input, seconds = append(input, t.inputSeries(rules)...), len(t.Scrapes)-1
	}
	query := object{"expr": "count by (alertname) (ALERTS)", "eval_time": fmt.Sprint(seconds, "s")}
	test := object{"interval": "1s", "input_series": input, "promql_expr_test": []object{query}}
	for name, content := range map[string]object{
		"rules.yaml": {"groups": []object{{"name": "all", "rules": rules}}},
		"test.yaml":  {"rule_files": []string{"rules.yaml"}, "evaluation_interval": "1s", "tests": []object{test}},
	} {
		text, err := yaml.Marshal(content)
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600)); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "promtool", "test", "rules", filepath.Join(dir, "test.yaml")).CombinedOutput()
	for _, match := range alertName.FindAllStringSubmatch(string(out), -1) {
		names = append(names, match[1])
	}
	if err != nil && len(names) == 0 {
		return nil, fmt.Errorf("promtool: %w: %.1000s", err, out)
	}
	return names, nil
}

// inputSeries returns the series that the rules use, in promtool's notation. Its clock starts at 0, so timestamps are shifted.
func (t Target) inputSeries(rules []rule) []object {
	if len(t.Scrapes) == 0 {
		return nil
	}
	identity := fmt.Sprintf("job=%q,instance=%q", t.Job, t.Instance)
	input := []object{{"series": "up{" + identity + "}", "values": "1"}}
	for series := range t.Scrapes[len(t.Scrapes)-1] {
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if !slices.ContainsFunc(rules, func(r rule) bool { return strings.Contains(r.Expr, name) }) {
			continue
		}
		shift := 0.0
		if strings.HasSuffix(name, "_timestamp_seconds") || name == "process_start_time_seconds" {
			shift = float64(t.Began.Unix())
		}
		values := slices.Repeat([]string{"_"}, len(t.Scrapes))
		for i, scrape := range t.Scrapes {
			if value, ok := scrape[series]; ok {
				values[i] = strconv.FormatFloat(value-shift, 'f', -1, 64)
			}
		}
		input = append(input, object{"series": name + "{" + identity + "," + labels + "}", "values": strings.Join(values, " ")})
	}
	return input
}
