package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
)

// guarded matches the code that guards data: consensus, storage, the state machine, the request path and the safeguards.
var guarded = []string{
	"quoin.dev/server/internal/consensus/raftnode", "quoin.dev/server/internal/consensus/readindex",
	"quoin.dev/storage/wal", "quoin.dev/storage/backend", "quoin.dev/storage/mvcc/...",
	"quoin.dev/storage/state/apply", "quoin.dev/storage/state/auth", "quoin.dev/storage/state/lease", "quoin.dev/server/token",
	"quoin.dev/server/internal/data/watch", "quoin.dev/server/internal/data/lineage", "quoin.dev/server/internal/data/aside",
	"quoin.dev/server/rpc", "quoin.dev/server/internal/request/...",
	"quoin.dev/server/internal/safety/...", "quoin.dev/server/internal/base/health/...",
}

// aids lists the packages among those that only tests import.
var aids = []string{"quoin.dev/server/internal/base/health/manual"}

// shipped matches the packages whose unit tests can reach that code.
var shipped = []string{
	"quoin.dev/storage/...", "quoin.dev/server/...", "quoin.dev/proxy/...", "quoin.dev/backup/...", "quoin.dev/ctl/...",
	"quoin.dev/utl/...",
}

// goPackage is the part of the output of `go list -json` that this command reads.
type goPackage struct {
	ImportPath, Name, Dir string
	GoFiles, Deps         []string
}

func guardedPackages(ctx context.Context) ([]goPackage, error) {
	packages, err := list(ctx, guarded...)
	return slices.DeleteFunc(packages, func(p goPackage) bool { return slices.Contains(aids, p.ImportPath) }), err
}

func list(ctx context.Context, args ...string) ([]goPackage, error) {
	out, err := goCommand(ctx, append([]string{"list", "-json=ImportPath,Name,Dir,GoFiles,Deps"}, args...)...)
	if err != nil {
		return nil, err
	}
	var packages []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// goCommand returns the standard output of the go command. If that fails, the error includes its messages.
func goCommand(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w\n%s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
