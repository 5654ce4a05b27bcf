//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Diagnostics describes the pods, claims and events of the namespace. A command that fails leaves its error in the text.
func (ns *Namespace) Diagnostics(ctx context.Context) string {
	var text strings.Builder
	for _, args := range [][]string{{"get", "statefulsets,pods,persistentvolumeclaims", "--output=wide"}, {"events"}} {
		out, err := ns.Kubectl(ctx, args...)
		if err != nil {
			out = err.Error()
		}
		fmt.Fprintf(&text, "==> kubectl %s\n%s\n", strings.Join(args, " "), tail(out, 100))
	}
	return text.String()
}

// NodeLogs returns the last lines that the services and the control-plane pods of each node have logged.
func (c *Cluster) NodeLogs() string {
	var text strings.Builder
	for _, n := range c.machines() {
		services, _ := filepath.Glob(n.Path("var/log/*.log"))
		pods, _ := filepath.Glob(n.Path("var/log/pods/kube-system_*/*/*.log"))
		for _, file := range append(services, pods...) {
			if content, _ := os.ReadFile(file); len(content) > 0 {
				fmt.Fprintf(&text, "==> %s:%s\n%s\n", n.Name, strings.TrimPrefix(file, n.Path("")), tail(string(content), 15))
			}
		}
	}
	return text.String()
}

func tail(text string, count int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(len(lines)-count, 0):], "\n")
}
