// Package verify rebuilds a release and compares every byte.
package verify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"quoin.dev/quoin/tools/release/compare"
	"quoin.dev/quoin/tools/release/provenance"
	"quoin.dev/quoin/tools/release/source"
	"quoin.dev/quoin/tools/release/spec"
	"quoin.dev/quoin/tools/release/sums"
)

// Options configure Release.
type Options struct {
	Repository string // a clone that holds the commit of the release
	// Source, if set, is a tree to build from as it is, instead of a checkout of the commit.
	Source   string
	Key      string // path of the public key that must have signed SHA256SUMS; "" does not check the signature
	SignedBy string // URL of the repository whose workflow must have signed SHA256SUMS; "" does not check the bundle
	Jobs     int
	Progress func(line string)
}

// Release verifies the checksums of the release in dir, rebuilds it, and compares the two. The error names the first difference.
func Release(ctx context.Context, dir string, o Options) error {
	if err := sums.Check(dir); err != nil {
		return err
	}
	o.Progress("every file is what " + sums.File + " says")
	p, err := provenance.Read(dir)
	if err != nil {
		return err
	}
	if err := signatures(ctx, dir, p.Version, o); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "quoin-verify-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	tree := o.Source
	if tree == "" {
		if strings.HasSuffix(p.Commit, source.Dirty) {
			return fmt.Errorf("the release was built from a tree with changes on top of %s: only --source can name that tree", p.Commit)
		}
		tree = filepath.Join(tmp, "source")
		o.Progress("building " + p.Version + " from a checkout of " + p.Commit)
		if err := source.Checkout(ctx, o.Repository, p.Commit, tree); err != nil {
			return err
		}
	}
	rebuilt := filepath.Join(tmp, "rebuilt")
	if err := build(ctx, tree, rebuilt, p, o); err != nil {
		return err
	}
	return Compare(dir, rebuilt, o.Progress)
}

// signatures verifies the signatures that the options ask for.
func signatures(ctx context.Context, dir, version string, o Options) error {
	if o.Key == "" && o.SignedBy == "" {
		o.Progress("no signature was verified; use --signed-by or --key")
	}
	if o.Key != "" {
		if err := sums.Verify(dir, o.Key); err != nil {
			return err
		}
		o.Progress(sums.File + " is signed by the key in " + o.Key)
	}
	if o.SignedBy != "" {
		if err := sums.VerifyBundle(ctx, dir, o.SignedBy, version); err != nil {
			return err
		}
		o.Progress(sums.File + " is signed by " + sums.Identity(o.SignedBy, version))
	}
	return nil
}

// build runs the tree's own release tool, because the packaging code is part of the source too.
func build(ctx context.Context, tree, out string, p *provenance.Parameters, o Options) error {
	toolchain, err := toolchainOf(tree)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "run", "./tools/release", "build",
		"--platforms", strings.Join(p.Platforms, ","), "--version", p.Version, "--commit", p.Commit,
		"--builder", p.Builder, "--jobs", strconv.Itoa(o.Jobs))
	if p.Origin != (spec.Origin{}) { // The tools of releases before 0.3.0 lack these flags.
		cmd.Args = append(cmd.Args, "--source", p.Origin.Source, "--image", p.Origin.Image)
	}
	cmd.Args = append(cmd.Args, "--out", out)
	cmd.Dir = tree
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN="+toolchain, "SOURCE_DATE_EPOCH="+strconv.FormatInt(p.Unix, 10))
	cmd.Stdout = lineWriter{o.Progress}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("rebuild failed: %w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

// toolchainOf returns the Go version that a tree pins, which may differ from ours. It reads only that field, because the
// rest of the table may have another format at that commit.
func toolchainOf(tree string) (string, error) {
	data, err := os.ReadFile(filepath.Join(tree, "release", "table.json"))
	if err != nil {
		return "", err
	}
	var table struct{ Go string }
	err = json.Unmarshal(data, &table)
	return table.Go, err
}

// Compare compares two directories of a release; the error names the first difference.
func Compare(release, rebuilt string, progress func(string)) error {
	names, err := sums.Files(release)
	if err != nil {
		return err
	}
	rebuiltNames, err := sums.Files(rebuilt)
	if err != nil {
		return err
	}
	for _, name := range rebuiltNames {
		if !slices.Contains(names, name) {
			return fmt.Errorf("%s is only in the rebuild", name)
		}
	}
	// Compare the checksum list last, because it differs whenever any other file does.
	for _, name := range append(names, sums.File) {
		if name != sums.File && !slices.Contains(rebuiltNames, name) {
			return fmt.Errorf("%s is only in the release", name)
		}
		difference, err := compare.Files(filepath.Join(release, name), filepath.Join(rebuilt, name))
		if err != nil {
			return err
		}
		if difference != "" {
			return fmt.Errorf("first difference: %s > %s", name, difference)
		}
	}
	progress(fmt.Sprintf("all %d files are equal, byte by byte", len(names)+1))
	return nil
}

// lineWriter calls emit for each line that is written to it. It expects each write to consist of whole lines.
type lineWriter struct{ emit func(string) }

func (l lineWriter) Write(p []byte) (int, error) {
	for line := range strings.Lines(string(p)) {
		l.emit(strings.TrimRight(line, "\n"))
	}
	return len(p), nil
}
