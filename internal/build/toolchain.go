package build

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Toolchain is a Go installation whose standard library an overlay may replace.
type Toolchain struct {
	// Root is GOROOT. Overlays must name files of the standard library by this path.
	Root string

	linked bool
}

// FindToolchain returns the toolchain that the go command selects in the working directory.
//
// A downloaded toolchain lives in the module cache, where the go command refuses overlays. Such a toolchain is used through a
// symbolic link in the cache. Its files are never modified.
func FindToolchain(ctx context.Context) (Toolchain, error) {
	if prebuilt() {
		return Toolchain{}, fmt.Errorf("patching the standard library %w", ErrPrebuilt)
	}
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOMODCACHE").Output()
	if err != nil {
		return Toolchain{}, fmt.Errorf("go env GOROOT: %w", err)
	}
	root, modules, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if rel, err := filepath.Rel(modules, root); err != nil || !filepath.IsLocal(rel) {
		return Toolchain{Root: root}, nil
	}
	cache, err := Cache()
	if err != nil {
		return Toolchain{}, err
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return Toolchain{}, err
	}
	hash := sha256.Sum256([]byte(root))
	link := filepath.Join(cache, fmt.Sprintf("goroot-%x", hash[:8]))
	if err := os.Symlink(root, link); err != nil && !errors.Is(err, os.ErrExist) {
		return Toolchain{}, err
	}
	return Toolchain{Root: link, linked: true}, nil
}

// Command returns a go command of this toolchain. Append to its Env instead of replacing it.
func (t Toolchain) Command(ctx context.Context, args ...string) *exec.Cmd {
	name, env := "go", os.Environ()
	if t.linked {
		// Switching toolchains would reset GOROOT.
		name, env = filepath.Join(t.Root, "bin", "go"), append(env, "GOROOT="+t.Root, "GOTOOLCHAIN=local")
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = env
	return cmd
}
