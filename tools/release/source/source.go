// Package source identifies the commit of a source tree, and checks out a commit into a separate directory.
package source

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Dirty is the suffix of a commit's name if the tree has uncommitted changes.
const Dirty = "-dirty"

// ErrDirty reports that the tree has uncommitted changes.
var ErrDirty = errors.New("the tree has changes that are not committed, so nobody could build the same: commit them, or use --allow-dirty for a trial")

// Commit is the state of a tree.
type Commit struct {
	Hash  string
	Time  time.Time
	Dirty bool
}

// Name returns the commit name that is stamped into the binaries.
func (c Commit) Name() string {
	if c.Dirty {
		return c.Hash + Dirty
	}
	return c.Hash
}

// Read returns the git state of the tree at root. It ignores SOURCE_DATE_EPOCH, which `nix develop` sets to 1980 for every commit.
func Read(root string) (Commit, error) {
	out, err := git(context.Background(), root, "show", "--no-patch", "--no-show-signature", "--format=%H %ct", "HEAD")
	if err != nil {
		return Commit{}, err
	}
	hash, seconds, _ := strings.Cut(strings.TrimSpace(out), " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return Commit{}, fmt.Errorf("time of the commit: %w", err)
	}
	status, err := git(context.Background(), root, "status", "--porcelain")
	if err != nil {
		return Commit{}, err
	}
	return Commit{Hash: hash, Time: time.Unix(unix, 0).UTC(), Dirty: status != ""}, nil
}

// Checkout checks out a commit of the repository at root into the new directory dir. Uncommitted changes are not copied.
func Checkout(ctx context.Context, root, commit, dir string) error {
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	if _, err := git(ctx, root, "cat-file", "-e", commit+"^{commit}"); err != nil {
		return fmt.Errorf("commit %s is not in this clone, fetch it first: %w", commit, err)
	}
	if _, err := git(ctx, root, "clone", "--quiet", "--shared", "--no-checkout", root, dir); err != nil {
		return err
	}
	_, err = git(ctx, dir, "-c", "advice.detachedHead=false", "checkout", "--quiet", commit)
	return err
}

func git(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir = dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
