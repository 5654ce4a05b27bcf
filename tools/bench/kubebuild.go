package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	kubernetesRow     = "kube-rss"
	kubernetesModule  = "k8s.io/kubernetes"
	kubernetesVersion = "v1.36.3"
)

// prepareKubernetes sets o.apiServer if a scene needs it. If no API server is available, it drops that scene and returns the reason.
func prepareKubernetes(ctx context.Context, o *options, dir string, scenes []scene) (_ []scene, skipped string) {
	needs := func(s scene) bool { return s.name == kubernetesRow }
	if !slices.ContainsFunc(scenes, needs) {
		return scenes, ""
	}
	var err error
	if o.apiServer == "" {
		fmt.Fprintln(os.Stderr, "bench: building kube-apiserver", kubernetesVersion)
		o.apiServer, err = buildAPIServer(ctx, filepath.Join(dir, "kubernetes"))
	} else {
		o.apiServer, err = exec.LookPath(o.apiServer)
	}
	if err != nil {
		skipped = fmt.Sprintf("%s is skipped, since there is no Kubernetes API server (see -kube-apiserver): %v", kubernetesRow, err)
		fmt.Fprintln(os.Stderr, "bench:", skipped)
		return slices.DeleteFunc(scenes, needs), skipped
	}
	return scenes, ""
}

// buildAPIServer builds in a temporary module, so that the repository does not depend on Kubernetes.
func buildAPIServer(ctx context.Context, dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	goCommand := func(args ...string) (string, error) {
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOWORK=off"), &stderr
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("go %s: %w\n%s", args[0], err, &stderr)
		}
		return strings.TrimSpace(string(out)), nil
	}
	modFile, err := goCommand("list", "-m", "-f={{.GoMod}}", kubernetesModule+"@"+kubernetesVersion)
	if err != nil {
		return "", err
	}
	upstream, err := os.ReadFile(modFile)
	if err != nil {
		return "", err
	}
	// Without a go line, the go command would load the unpruned module graph, which takes many minutes.
	goLine := regexp.MustCompile(`(?m)^go \S+`).Find(upstream)
	mod := fmt.Appendf(nil, "module apiserver\n%s\nrequire %s %s\n", goLine, kubernetesModule, kubernetesVersion)
	// Kubernetes takes its libraries from folders that its module omits. Those of v1.x.y are published as v0.x.y.
	for _, match := range regexp.MustCompile(`(\S+) => \./staging/`).FindAllSubmatch(upstream, -1) {
		mod = fmt.Appendf(mod, "replace %s => %[1]s v0%s\n", match[1], strings.TrimPrefix(kubernetesVersion, "v1"))
	}
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), mod, 0o600); err != nil {
		return "", err
	}
	path := filepath.Join(dir, "kube-apiserver")
	// Its speed is not measured, so inlining and debug information would only prolong the build.
	_, err = goCommand("build", "-mod=mod", "-gcflags=k8s.io/...=-l -dwarf=false",
		"-ldflags=-s -w -X k8s.io/component-base/version.gitVersion="+kubernetesVersion, "-o", path, kubernetesModule+"/cmd/kube-apiserver")
	return path, err
}
