package policy

import (
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	backup "quoin.dev/backup/command"
)

// TestBackupManifests checks that quoin-backup accepts the command lines in the Kubernetes manifests.
func TestBackupManifests(t *testing.T) {
	type workload struct {
		Spec struct {
			JobTemplate *workload `yaml:"jobTemplate"`
			Template    struct {
				Spec struct{ Containers []struct{ Command []string } }
			}
		}
	}
	for _, file := range []string{"backup-cronjob.yaml", "backup-sidecar.yaml"} {
		data, err := os.ReadFile(filepath.Join(root, "release", "kubernetes", file))
		if err != nil {
			t.Fatal(err)
		}
		var w workload
		if err := yaml.Unmarshal(data, &w); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		if w.Spec.JobTemplate != nil {
			w = *w.Spec.JobTemplate
		}
		line := w.Spec.Template.Spec.Containers[0].Command
		cmd, flags, err := backup.Manual(line[0]).Find(line[1:])
		if err == nil {
			err = cmd.ParseFlags(flags)
		}
		if err != nil {
			t.Errorf("%s: %v", file, err)
		} else if cmd.Flags().Changed("keep") {
			t.Errorf("%s: --keep overrides QUOIN_BACKUP_KEEP", file)
		}
	}
}
