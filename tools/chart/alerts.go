package main

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

type ruleFile struct {
	Groups []struct {
		Name  string
		Rules []rule
	}
}

type rule struct {
	Alert       string
	Expr        string
	For         string `yaml:",omitempty"`
	Labels      map[string]string
	Annotations map[string]string
}

var (
	// selector matches a metric's name, and its label matchers if it has any.
	selector   = regexp.MustCompile(`\b(up|(?:etcd|quoin|os|process|grpc_server)_\w+)\b(?:\{([^}]*)\})?`)
	jobMatcher = regexp.MustCompile(`\bjob=~?"[^"]*"`)
)

// forKubernetes replaces the advice for systemd. The chart fills in the names between @ signs.
var forKubernetes = strings.NewReplacer(
	"`systemctl status quoin` on its host", "`kubectl describe` on its pod",
	"start it with the same settings and an empty data directory", "delete its claim and its pod",
	"`journalctl -u quoin-backup`", "`kubectl -n @NAMESPACE@ logs deployment/@NAME@-backup`",
	"`quoin-backup check`", "`kubectl -n @NAMESPACE@ exec deployment/@NAME@-backup -- quoin-backup check`",
	" Raise LimitNOFILE with `systemctl edit quoin`.", " The container runtime sets the limit.",
	"stop the surviving members and restart the one with the most recent data with --force-new-cluster, or restore a snapshot "+
		"with `quoinutl snapshot restore`", "recover from a surviving member or restore a backup, as helm.md describes",
)

// chartAlerts restricts each alert to the jobs of one release. Otherwise every release would also alert on all others, and on the
// control plane's etcd.
func chartAlerts(data []byte) ([]byte, error) {
	var file ruleFile
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	decoder.KnownFields(true)
	if err := decoder.Decode(&file); err != nil {
		return nil, err
	}
	for _, group := range file.Groups {
		job, ok := map[string]string{"quoin": "@JOB@", "quoin-backup": "@JOB@-backup"}[group.Name]
		if !ok {
			return nil, fmt.Errorf("the chart has no job for the group %s", group.Name)
		}
		for i := range group.Rules {
			r := &group.Rules[i]
			r.Expr = restrict(r.Expr, job)
			r.Labels["namespace"] = "@NAMESPACE@" // Alertmanager routes by it, and aggregations drop it
			r.Annotations["runbook"] = forKubernetes.Replace(r.Annotations["runbook"])
		}
	}
	out := bytes.NewBufferString(generatedHeader)
	encoder := yaml.NewEncoder(out)
	encoder.SetIndent(2)
	if err := encoder.Encode(file); err != nil {
		return nil, err
	}
	err := encoder.Close()
	return out.Bytes(), err
}

// restrict makes every selector of a PromQL expression match only the job.
func restrict(expr, job string) string {
	return selector.ReplaceAllStringFunc(expr, func(text string) string {
		parts := selector.FindStringSubmatch(text)
		matchers := fmt.Sprintf("job=%q", job)
		if others := strings.Trim(jobMatcher.ReplaceAllString(parts[2], ""), ", "); others != "" {
			matchers += ", " + others
		}
		return parts[1] + "{" + matchers + "}"
	})
}
