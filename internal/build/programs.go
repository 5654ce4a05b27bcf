package build

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// The main packages of this repository that more than one suite runs.
const (
	Server = "quoin.dev/server/cmd/quoin"
	Ctl    = "quoin.dev/ctl/cmd/quoinctl"
	Utl    = "quoin.dev/utl/cmd/quoinutl"
	Proxy  = "quoin.dev/proxy/cmd/quoin-proxy"
	Backup = "quoin.dev/backup/cmd/quoin-backup"
)

// EtcdServer is etcd's server, as a package and as a module. No released module may require it.
const EtcdServer = "go.etcd.io/etcd/server/v3"

// EtcdBenchmark is etcd's benchmark tool. Build it with Pinned.
const EtcdBenchmark = "go.etcd.io/etcd/v3/tools/benchmark"

// UnderTest is Native for a program of this repository in an end-to-end test. If QUOIN_E2E_RACE is set, it enables the race detector.
func UnderTest(ctx context.Context, pkg string) (string, error) {
	race := os.Getenv("QUOIN_E2E_RACE") != ""
	if race {
		// The programs inherit this. They exit at the first race, and otherwise without the default delay of a second.
		if err := os.Setenv("GORACE", "halt_on_error=1 atexit_sleep_ms=0"); err != nil {
			return "", err
		}
	}
	return Native(ctx, Spec{Package: pkg, Race: race})
}

// Quoin is Static with Server as the default package.
func Quoin(ctx context.Context, s Spec) (string, error) {
	s.Package = cmp.Or(s.Package, Server)
	return Static(ctx, s)
}

var etcdVersion = regexp.MustCompile(`^3\.\d+\.\d+$`)

// Etcd builds a static etcd server of a version such as 3.7.3: the one that the module e2e/interop has pinned, or another one, which
// the go command then fetches from its module proxy.
func Etcd(ctx context.Context, version string) (string, error) {
	if !etcdVersion.MatchString(version) {
		return "", fmt.Errorf("build etcd: %q is not a version such as 3.7.3", version)
	}
	s, err := Pinned(EtcdServer)
	if err != nil {
		return "", err
	}
	pinned, err := goCommand(ctx, s.Dir, "list", "-m", "-f={{.Version}}", EtcdServer)
	if err == nil && pinned != "v"+version {
		s, err = Published(ctx, EtcdServer, "v"+version)
	}
	if err != nil {
		return "", fmt.Errorf("build etcd %s: %w", version, err)
	}
	return Static(ctx, s)
}

// Pinned returns the spec of a package at the version that e2e/interop requires. That is the only module that may depend on etcd.
func Pinned(pkg string) (Spec, error) {
	root, err := Root()
	if err != nil {
		return Spec{}, fmt.Errorf("building %s %w", pkg, err)
	}
	return Spec{Package: pkg, Dir: filepath.Join(root, "e2e", "interop"), Env: []string{"GOWORK=off"}}, nil
}

// Published returns the spec of a third-party package at a version such as v3.6.4. It creates a module in the cache that requires only
// that package, because `go install` rejects modules with replace directives, such as etcd's.
func Published(ctx context.Context, pkg, version string) (Spec, error) {
	cache, err := Cache()
	if err != nil {
		return Spec{}, err
	}
	flags := os.Getenv("GOFLAGS") + " -mod=mod" // with the caller's, so that compiled packages are shared
	s := Spec{Package: pkg, Dir: filepath.Join(cache, "modules", pkg, version), Env: []string{"GOWORK=off", "GOFLAGS=" + flags}}
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return s, err
	}
	unlock, err := lock(ctx, s.Dir)
	if err != nil {
		return s, err
	}
	defer unlock()
	if _, err := os.Stat(filepath.Join(s.Dir, "go.sum")); err == nil {
		return s, nil
	}
	if err := os.WriteFile(filepath.Join(s.Dir, "go.mod"), []byte("module quoin.lab/published\n\ngo 1.24.0\n"), 0o644); err != nil {
		return s, err
	}
	_, err = goCommand(ctx, s.Dir, "get", pkg+"@"+version)
	return s, err
}

// goCommand runs the go command outside of the workspace.
func goCommand(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
