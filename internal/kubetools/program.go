package kubetools

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"quoin.dev/quoin/internal/build"
)

// program is a main package. It has a source if it is not part of a published module.
type program struct{ pkg, source string }

// binary returns the cached binary, or builds it. A cached binary does not need the go command's build cache.
func (p program) binary(ctx context.Context) (string, error) {
	cache, err := build.Cache()
	if err != nil {
		return "", err
	}
	recipe := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", p.pkg, p.source, requirements, flags()))
	kept := filepath.Join(cache, "kubetools", fmt.Sprintf("%x", recipe[:8]), path.Base(p.pkg))
	if _, err := os.Stat(kept); err == nil {
		return kept, nil
	}
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("", "quoin-kubetools-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	if err := p.writeModule(ctx, dir); err != nil {
		return "", fmt.Errorf("build %s: %w", p.pkg, err)
	}
	built, err := build.Static(ctx, build.Spec{Package: p.pkg, Dir: dir, Env: []string{"GOWORK=off"}, Flags: flags()})
	if err != nil {
		return "", err
	}
	if err := os.Link(built, kept); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	return kept, nil
}

func (p program) writeModule(ctx context.Context, dir string) error {
	upstream, err := upstreamGoMod(ctx, dir)
	if err != nil {
		return err
	}
	if p.source != "" {
		main := filepath.Join(dir, path.Base(p.pkg))
		if err := os.Mkdir(main, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(main, "main.go"), []byte(p.source), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, "go.mod"), goMod(upstream), 0o644)
}

// flags returns the flags for go build. The speed of these programs is not measured, so optimization and debug information would only
// prolong the build. The standard library keeps the default flags, with which it is already compiled.
func flags() []string {
	link := "-ldflags=-s -w -X " + helmModule + "/internal/version.version=" + HelmVersion
	minor := strings.Split(KubernetesVersion, ".")[1]
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		link += fmt.Sprintf(" -X %[1]s.gitVersion=%s -X %[1]s.gitMajor=1 -X %[1]s.gitMinor=%[3]s", pkg, KubernetesVersion, minor)
	}
	return []string{"-mod=mod", "-gcflags=all=-N -l -dwarf=false", "-gcflags=std=", link}
}
