package kubetools

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

const (
	modulePath       = "quoin.lab/kubetools"
	kubernetesModule = "k8s.io/kubernetes"
	coreDNSModule    = "github.com/coredns/coredns"
	helmModule       = "helm.sh/helm/v4"
)

const requirements = "require (\n" +
	"\t" + kubernetesModule + " " + KubernetesVersion + "\n" +
	"\t" + coreDNSModule + " " + CoreDNSVersion + "\n" +
	"\t" + helmModule + " " + HelmVersion + "\n)\n"

var (
	goLine      = regexp.MustCompile(`(?m)^go \S+`)
	stagingLine = regexp.MustCompile(`(\S+) => \./staging/`)
)

// goMod returns the go.mod file of the module to build in, given that of Kubernetes.
func goMod(upstream []byte) []byte {
	// Without a go line, the go command would load the unpruned module graph, which takes many minutes.
	mod := fmt.Appendf(nil, "module %s\n%s\n%s", modulePath, goLine.Find(upstream), requirements)
	// Kubernetes takes its libraries from directories that its module omits. Those of v1.x.y are published as v0.x.y.
	for _, match := range stagingLine.FindAllSubmatch(upstream, -1) {
		mod = fmt.Appendf(mod, "replace %s => %[1]s v0%s\n", match[1], strings.TrimPrefix(KubernetesVersion, "v1"))
	}
	return mod
}

// upstreamGoMod downloads the go.mod file of Kubernetes. The directory must be outside of any module.
func upstreamGoMod(ctx context.Context, dir string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", "list", "-m", "-f={{.GoMod}}", kubernetesModule+"@"+KubernetesVersion)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOWORK=off"), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return os.ReadFile(strings.TrimSpace(string(out)))
}
