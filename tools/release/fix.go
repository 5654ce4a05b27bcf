package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"
)

// generators lists the commands that write generated files. Each may depend on the output of those before it.
var generators = [][]string{
	{"go", "run", "./tools/protogen"},
	{"go", "run", "./tools/k8sschema"},
	{"go", "run", "./tools/tidy"},
	{"go", "run", "./tools/manual"},
	{"go", "run", "./tools/chart"},
	{"go", "run", "./tools/buildfiles"},
	{"go", "run", "./tools/release", "notices"},
	{"go", "test", "./tools/policy", "-run", "TestDependencyLists", "-update"},
}

const nixHashesFile = "release/nix/hashes.json"

func fixModulesCommand() *cobra.Command {
	var nixDir string
	cmd := &cobra.Command{
		Use:   "fix",
		Short: "Regenerate all generated files, and format and tidy all modules",
		Long: `Regenerates the protobuf code, the console's Kubernetes schema, go.mod and go.sum, the manual's tables, the chart's files,
the BUILD files, the license notices and the lists of linked modules. Then it runs gofmt.

After changing Go or a dependency, add --nix. It needs root on Debian, but not Nix.`,
		Example: "  go run ./tools/release modules fix\n  go run ./tools/release modules fix --nix /var/tmp/nix",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			for _, generator := range generators {
				printer(cmd)(strings.Join(generator, " "))
				if _, err := outputOf(ctx, generator...); err != nil {
					return err
				}
			}
			printer(cmd)("gofmt")
			if err := formatGoFiles(ctx); err != nil || nixDir == "" {
				return err
			}
			printer(cmd)(nixHashesFile)
			hashes, err := outputOf(ctx, "tools/offline/nix.sh", "--hashes", nixDir)
			if err != nil {
				return err
			}
			return os.WriteFile(nixHashesFile, hashes, 0o644)
		},
	}
	cmd.Flags().StringVar(&nixDir, "nix", "", "also update "+nixHashesFile+", and install the Nix that computes it in this `directory`")
	return cmd
}

func formatGoFiles(ctx context.Context) error {
	files, err := outputOf(ctx, "git", "ls-files", "--cached", "--others", "--exclude-standard", "--deduplicate", "*.go")
	if err == nil {
		_, err = outputOf(ctx, append([]string{"gofmt", "-w"}, strings.Fields(string(files))...)...)
	}
	return err
}

// outputOf runs a command and returns its standard output. An error includes all that it printed.
func outputOf(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", strings.Join(args[:min(len(args), 4)], " "), err, out, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
