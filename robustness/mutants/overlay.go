package mutants

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/internal/build"
)

// applyTimeout bounds applying a patch.
const applyTimeout = time.Minute

// Overlay applies the patch to copies of the source files under dir, which it creates, and returns the path of a file for `go build
// -overlay`. base holds the build's existing replacements, keyed by the absolute path of the original file. The result includes them, and
// the patch applies on top of them. The working directory must be inside the repository. Overlay fails if the patch no longer applies.
func (m Mutant) Overlay(dir string, base map[string]string) (file string, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("mutants: apply %s: %w", m.Name, err)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), applyTimeout)
	defer cancel()
	root, err := build.Root()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return "", err
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil { // git compares paths
		return "", err
	}
	tree := filepath.Join(dir, "source")
	replace := maps.Clone(base)
	if replace == nil {
		replace = map[string]string{}
	}
	for _, name := range m.Files() {
		original, copied := filepath.Join(root, name), filepath.Join(tree, name)
		from := original
		if r := base[original]; r != "" {
			from = r
		}
		if err := copyFile(from, copied); err != nil {
			return "", err
		}
		replace[original] = copied
	}
	if err := m.apply(ctx, tree); err != nil {
		return "", err
	}
	return build.WriteOverlay(dir, replace)
}

// patched matches the line of a diff that names the new file. Mutants only modify files; they do not add or remove any.
var patched = regexp.MustCompile(`(?m)^\+\+\+ b/(\S+)$`)

// Files returns the source files that the mutant patches, relative to the repository root.
func (m Mutant) Files() []string {
	var files []string
	for _, match := range patched.FindAllSubmatch(m.patch, -1) {
		files = append(files, string(match[1]))
	}
	return files
}

// apply patches the copies in tree. git requires all context lines to match.
func (m Mutant) apply(ctx context.Context, tree string) error {
	cmd := exec.CommandContext(ctx, "git", "apply", "-")
	cmd.Dir, cmd.Stdin = tree, strings.NewReader(string(m.patch))
	// An enclosing repository, or one that the environment names, would make git resolve the paths against that repository.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") })
	cmd.Env = append(cmd.Env, "GIT_CEILING_DIRECTORIES="+filepath.Dir(tree))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the patch no longer applies: %w\n%s", err, out)
	}
	return nil
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o644)
}
