package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// LatestRelease is the commit of the latest release.
const LatestRelease = "6d60147"

// Release is a released version of this repository.
type Release struct{ Version, Commit string }

// Releases lists the releases that the lab mixes with the checkout, the latest first.
var Releases = []Release{{"0.6.0", LatestRelease}, {"0.5.0", "8706af1"}}

// Name returns what the lab calls the server of the release, such as quoin-0.5.0.
func (r Release) Name() string { return "quoin-" + r.Version }

// ErrNoHistory means that the checkout is shallow, or not a Git repository.
var ErrNoHistory = errors.New("this checkout lacks the commit of a release; run git fetch --unshallow")

// Released is Release.Spec for the latest release.
func Released(ctx context.Context, pkg string) (Spec, error) { return Releases[0].Spec(ctx, pkg) }

// Spec returns the spec of a package of the release. Its Dir is the root of that source, in the cache.
func (r Release) Spec(ctx context.Context, pkg string) (Spec, error) {
	root, rootErr := Root()
	cache, cacheErr := Cache()
	if err := errors.Join(rootErr, cacheErr); err != nil {
		return Spec{}, err
	}
	s := Spec{Package: pkg, Dir: filepath.Join(cache, "source-"+r.Commit)}
	s.Env = []string{"GOWORK=" + filepath.Join(s.Dir, "go.work")}
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return s, err
	}
	unlock, err := lock(ctx, s.Dir)
	if err != nil {
		return s, err
	}
	defer unlock()
	archive, complete := s.Dir+".tar", s.Dir+".complete"
	if _, err := os.Stat(complete); err == nil {
		return s, nil
	}
	defer os.Remove(archive)
	if out, err := exec.CommandContext(ctx, "git", "-C", root, "archive", "-o", archive, r.Commit).CombinedOutput(); err != nil {
		return s, fmt.Errorf("%w: %s", ErrNoHistory, out)
	}
	if out, err := exec.CommandContext(ctx, "tar", "-xf", archive, "-C", s.Dir).CombinedOutput(); err != nil {
		return s, fmt.Errorf("unpack %s: %w: %s", archive, err, out)
	}
	return s, os.WriteFile(complete, nil, 0o644)
}
