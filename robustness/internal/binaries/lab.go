package binaries

import (
	"context"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync"

	"quoin.dev/api/version"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/history"
)

// Lab returns the version and commit of this process.
var Lab = sync.OnceValue(func() history.Lab { return history.Lab{Version: version.Product, Commit: commit()} })

// commit prefers what the build recorded. `go run` and `go test` record nothing, but they run in the checkout.
func commit() string {
	if version.GitSHA != "" {
		return version.GitSHA
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	if root, err := build.Root(); err == nil {
		if out, err := exec.CommandContext(ctx, "git", "-C", root, "rev-parse", "HEAD").Output(); err == nil {
			return strings.TrimSpace(string(out))
		}
	}
	return "unknown"
}
