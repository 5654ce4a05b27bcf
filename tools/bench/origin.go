package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"quoin.dev/quoin/tools/bench/results"
)

// thisOrigin describes the checkout and the machine. Unless it is for a smoke test, the code must be committed.
func thisOrigin(ctx context.Context, smoke bool) (results.Origin, error) {
	m := thisMachine()
	o := results.Origin{Smoke: smoke, Go: m.Go, CPU: m.CPU, Cores: m.Cores, Platform: m.OS + "/" + m.Arch}
	o.Kernel, _, _ = strings.Cut(m.Kernel, "-")
	if data, err := os.ReadFile("/proc/meminfo"); err == nil {
		var kiB int
		_, _ = fmt.Sscanf(string(data), "MemTotal: %d", &kiB) // 0 stands for unknown
		o.MemoryGiB = (kiB + 1<<19) >> 20
	}
	if smoke {
		return o, nil
	}
	changes, err := git(ctx, "status", "--porcelain", "--", ":/*.go", ":/*go.mod", ":/go.work")
	if err != nil {
		return o, err
	}
	if changes != "" {
		return o, fmt.Errorf("-record measures a commit, but the code has uncommitted changes:\n%s", changes)
	}
	o.Commit, err = git(ctx, "rev-parse", "HEAD")
	return o, err
}

func git(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "git", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, out)
	}
	return strings.TrimRight(string(out), "\n"), nil
}

// addVersions adds the version of each server, by its name.
func (r *report) addVersions(versions map[string]string) {
	for _, c := range r.Contenders {
		if found := regexp.MustCompile(c.Name + ` Version: ([^,\s]+)`).FindStringSubmatch(c.Version); found != nil {
			versions[c.Name] = found[1]
		}
	}
}
