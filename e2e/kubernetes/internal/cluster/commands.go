//go:build linux

package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
)

// Kubectl runs kubectl and returns its standard output. An error includes all output.
func (c *Cluster) Kubectl(ctx context.Context, args ...string) (string, error) {
	return c.run(ctx, "", c.tools.kubectl, args...)
}

// Kubectl runs kubectl in the namespace.
func (ns *Namespace) Kubectl(ctx context.Context, args ...string) (string, error) {
	return ns.cluster.Kubectl(ctx, append([]string{"--namespace=" + ns.Name}, args...)...)
}

// Helm runs helm in the namespace and returns its standard output. An error includes all output.
func (ns *Namespace) Helm(ctx context.Context, args ...string) (string, error) {
	return ns.cluster.run(ctx, "", ns.cluster.tools.helm, append([]string{"--namespace=" + ns.Name}, args...)...)
}

// Apply creates or updates the objects of a manifest in the namespace.
func (ns *Namespace) Apply(ctx context.Context, manifest string) error {
	_, err := ns.cluster.run(ctx, manifest, ns.cluster.tools.kubectl, "--namespace="+ns.Name, "apply", "--filename=-")
	return err
}

// run runs a client of the API server. It sees this machine's files, but neither the user's configuration nor the real network.
func (c *Cluster) run(ctx context.Context, input, binary string, args ...string) (string, error) {
	cmd, err := c.ControlPlane().Command(ctx, binary, args...)
	if err != nil {
		return "", err
	}
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	cmd.Env = []string{"KUBECONFIG=" + c.Kubeconfig(), "HOME=" + c.network.Shared("home")}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(binary), strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}
