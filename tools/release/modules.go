package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/api/version"

	"quoin.dev/quoin/tools/internal/workspace"
	"quoin.dev/quoin/tools/release/internal/helmchart"
	"quoin.dev/quoin/tools/release/tags"
)

func modulesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "modules",
		Short: "Release the Go modules together, and keep them consistent",
	}
	cmd.AddCommand(updateVersionsCommand(), pushTagsCommand(), checkTagCommand(), checkModulesCommand(), fixModulesCommand())
	return cmd
}

func updateVersionsCommand() *cobra.Command {
	var version string
	cmd := &cobra.Command{
		Use:   "update-versions --version X",
		Short: "Set the version of all modules",
		Long: `Sets the version that the modules require of each other in every go.mod, in go.work, and as the version of the product
and of the Helm chart, and in the file and image names of the manual. It regenerates the Kubernetes manifests, which builds
Helm on first use. Commit the result, then run push-tags.`,
		Example: "  go run ./tools/release modules update-versions --version 0.2.0",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			w, err := workspace.Load(".")
			if err != nil {
				return err
			}
			version = strings.TrimPrefix(version, "v")
			changed, err := w.UpdateVersions("v" + version)
			if err != nil {
				return err
			}
			for _, name := range changed {
				printer(cmd)("changed " + name)
			}
			if err := updateExamples(".", version); err != nil {
				return err
			}
			if err := updateChart(cmd.Context(), version); err != nil {
				return err
			}
			printer(cmd)("updated " + helmchart.MetadataFile + ", the manifests in release/kubernetes, and the examples in docs")
			return nil
		},
	}
	cmd.Flags().StringVar(&version, "version", "", "the version, as 0.2.0 or v0.2.0")
	_ = cmd.MarkFlagRequired("version")
	return cmd
}

// artifactName matches the start of a release's file, image or module name. Prose such as "quoin 0.1.0" is about one version, and stays.
var artifactName = regexp.MustCompile(`(quoin[-_:.]|quoin\.dev/\w+@v)\d+\.\d+\.\d+(-[a-z]+\.\d+)?`)

// updateExamples sets the version in the artifact names of the manual and the manifests below root.
func updateExamples(root, version string) error {
	pages, _ := filepath.Glob(filepath.Join(root, "docs/*.md")) // the patterns are valid
	manifests, _ := filepath.Glob(filepath.Join(root, "release/kubernetes/*.yaml"))
	examples, _ := filepath.Glob(filepath.Join(root, "docs/examples/*/*.yaml"))
	for _, name := range slices.Concat(pages, manifests, examples) {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(name, artifactName.ReplaceAll(text, []byte("${1}"+version)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// updateChart sets the chart's version, and renders the manifests that contain it.
func updateChart(ctx context.Context, version string) error {
	text, err := os.ReadFile(helmchart.MetadataFile)
	if err != nil {
		return err
	}
	if text, err = helmchart.SetVersion(text, version); err != nil {
		return err
	}
	if err := os.WriteFile(helmchart.MetadataFile, text, 0o644); err != nil {
		return err
	}
	_, err = outputOf(ctx, "go", "run", "./tools/chart")
	return err
}

func pushTagsCommand() *cobra.Command {
	var o tags.Options
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "push-tags",
		Short: "Sign and push one tag for each module",
		Long: `Tags HEAD with the version that the modules require of each other, once for every module (src/api/v0.2.0), signed by
git (user.signingkey, gpg.format). It pushes the nested modules' tags atomically, and then the root tag, which starts the
release workflow. The default is a dry run.`,
		Example: `  go run ./tools/release modules push-tags
  go run ./tools/release modules push-tags --dry-run=false --remote origin`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			w, err := workspace.Load(".")
			if err != nil {
				return err
			}
			o.Push, o.Out = !dryRun, cmd.OutOrStdout()
			return tags.Push(cmd.Context(), w, o)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", true, "only say what would be done")
	cmd.Flags().StringVar(&o.Remote, "remote", "origin", "where the tags are pushed to")
	cmd.Flags().StringVar(&o.Key, "key", "", "key to sign with, as git tag --local-user takes it (default: git's setting)")
	return cmd
}

func checkTagCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "check-tag TAG",
		Short:   "Check that a release tag matches the checkout",
		Long:    "Checks that TAG is the version of the modules and binaries, and that every module's tag for that version points to HEAD.",
		Example: "  go run ./tools/release modules check-tag v0.2.0",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			w, err := workspace.Load(".")
			if err != nil {
				return err
			}
			if err := tags.Check(cmd.Context(), w, args[0], version.Product); err != nil {
				return err
			}
			printer(cmd)(fmt.Sprintf("all %d tags of %s point to HEAD", len(w.Released()), args[0]))
			return nil
		},
	}
}

func checkModulesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Check that the modules are consistent",
		Long: `Proves: one version of each dependency that modules share, and a released one; one version of our own modules; no replace
in a go.mod; every module in go.work; and nothing that go mod tidy would change.`,
		Example: "  go run ./tools/release modules check",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			w, err := workspace.Load(".")
			if err != nil {
				return err
			}
			if err := errors.Join(w.Check(), w.Tidy(true)); err != nil {
				return err
			}
			version, err := w.Version()
			if err != nil {
				return err
			}
			printer(cmd)(fmt.Sprintf("%d modules fit together at %s", len(w.Modules), version))
			return nil
		},
	}
}
