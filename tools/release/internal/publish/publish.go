// Package publish uploads a built release: its files to GitHub, and its images and chart to a registry.
package publish

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/mod/semver"

	"quoin.dev/quoin/tools/release/provenance"
	"quoin.dev/quoin/tools/release/source"
	"quoin.dev/quoin/tools/release/sums"
)

// Options configure Release.
type Options struct {
	Repository string // https://github.com/OWNER/NAME
	DryRun     bool   // check everything, but only print the command that publishes
	Out        io.Writer
}

// assetName matches the file names that GitHub keeps. It renames others, which then no longer match SHA256SUMS.
var assetName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// Release creates the GitHub release for the files in dir, after verifying their checksums and their Sigstore bundle.
// The tag must exist. A version like 1.2.3-rc.1 becomes a prerelease.
func Release(ctx context.Context, dir string, o Options) error {
	p, err := publishable(dir)
	if err != nil {
		return err
	}
	if p.Origin.Source != strings.TrimSuffix(o.Repository, "/") {
		return fmt.Errorf("the provenance names the repository %q; build again with --source %s", p.Origin.Source, o.Repository)
	}
	if err := sums.VerifyBundle(ctx, dir, o.Repository, p.Version); err != nil {
		return err
	}
	tag := "v" + p.Version
	args := []string{"release", "create", tag, "--repo", o.Repository, "--title", "quoin " + p.Version, "--verify-tag", "--generate-notes",
		"--notes", notes(p.Origin, p.Version)}
	if semver.Prerelease(tag) != "" {
		args = append(args, "--prerelease")
	}
	names, err := sums.Files(dir)
	if err != nil {
		return err
	}
	for _, name := range append(names, sums.File, sums.Bundle) {
		if !assetName.MatchString(name) {
			return fmt.Errorf("GitHub would rename %s; use only letters, digits, dots, dashes and underscores", name)
		}
		args = append(args, filepath.Join(dir, name))
	}
	if o.DryRun {
		_, err := fmt.Fprintln(o.Out, "dry run: gh", strings.Join(args, " "))
		return err
	}
	return run(ctx, o.Out, "gh", args...)
}

// publishable returns the build parameters of the release in dir, if it is intact and can be reproduced.
func publishable(dir string) (*provenance.Parameters, error) {
	if err := sums.Check(dir); err != nil {
		return nil, err
	}
	p, err := provenance.Read(dir)
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(p.Commit, source.Dirty) {
		return nil, fmt.Errorf("%s was built from uncommitted changes; commit them and build again", dir)
	}
	return p, nil
}

func run(ctx context.Context, out io.Writer, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	var stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = out, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args[:2], " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}
