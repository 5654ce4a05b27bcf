// Command chart generates the files that belong to the Helm chart. Run it in the repository's root:
//
//	go run ./tools/chart
//
// It copies the alerts and dashboards from release/monitoring into the chart, which cannot refer to files outside of itself, and renders
// the plain manifests in release/kubernetes. Its tests are the chart's tests. Both build Helm on first use.
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"quoin.dev/quoin/internal/kubetools"
)

const chartDir = "release/chart/quoin"

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "chart:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	helm, err := kubetools.Helm(ctx)
	if err != nil {
		return err
	}
	files, err := generate(ctx, helm, ".")
	if err != nil {
		return err
	}
	for name, content := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// generate returns the content of each generated file, by its path below root.
func generate(ctx context.Context, helm, root string) (map[string]string, error) {
	files := map[string]string{}
	for _, name := range []string{"alerts.yaml", "dashboard.json", "backup-dashboard.json"} {
		data, err := os.ReadFile(filepath.Join(root, "release", "monitoring", name))
		if err != nil {
			return nil, err
		}
		if name == "alerts.yaml" {
			if data, err = chartAlerts(data); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		files[chartDir+"/files/"+name] = string(data)
	}
	for _, m := range manifests {
		text, err := m.render(ctx, helm, filepath.Join(root, chartDir))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.file, err)
		}
		files["release/kubernetes/"+m.file] = text
	}
	return files, nil
}
