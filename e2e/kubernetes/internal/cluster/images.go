//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/quoin/e2e/kubernetes/internal/image"
	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
	"quoin.dev/quoin/internal/kubetools"
)

// Images that every node has.
const (
	// BusyboxImage has a shell and the usual commands. By default it sleeps, so it also serves as the sandbox image.
	BusyboxImage = "localhost/busybox:static"
	// EtcdImage adds /usr/local/bin/etcd to BusyboxImage.
	EtcdImage = etcdRepository + EtcdVersion
	// StackedEtcdImage takes the place of EtcdImage in a stacked cluster.
	StackedEtcdImage = etcdRepository + StackedEtcdVersion

	etcdRepository = "localhost/etcd:"
)

func (c *Cluster) importSystemImages(ctx context.Context) error {
	commands, err := exec.CommandContext(ctx, busybox, "--list").Output()
	if err != nil {
		return fmt.Errorf("list the commands of busybox: %w", err)
	}
	base := image.Image{
		Tags: []string{BusyboxImage}, Cmd: []string{"sleep", "inf"}, Files: map[string]string{"/bin/busybox": busybox}, Links: map[string]string{},
	}
	for _, command := range strings.Fields(string(commands)) {
		if command != "busybox" {
			base.Links["/bin/"+command] = "busybox"
		}
	}
	etcd := image.Image{Tags: []string{etcdRepository + c.etcdVersion()}, Links: base.Links}
	etcd.Files = map[string]string{"/bin/busybox": busybox, "/usr/local/bin/etcd": c.tools.etcd}
	controlPlane := image.Image{Links: map[string]string{}}
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		controlPlane.Tags = append(controlPlane.Tags, "localhost/"+name+":"+kubetools.KubernetesVersion)
		controlPlane.Links["/usr/local/bin/"+name] = "/shared/bin/kubernetes"
	}
	archive := c.network.Shared("system.tar")
	defer os.Remove(archive)
	for _, img := range []image.Image{base, etcd, controlPlane} {
		if err := image.Write(archive, img); err != nil {
			return err
		}
		if err := c.Import(ctx, archive); err != nil {
			return err
		}
	}
	return nil
}

// Import loads an archive in the format of docker save on the given nodes, or on all.
func (c *Cluster) Import(ctx context.Context, archive string, on ...*nodes.Node) error {
	content, err := os.ReadFile(archive)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.network.Shared(""), "import-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "image.tar"), content, 0o644); err != nil {
		return err
	}
	if len(on) == 0 {
		on = c.machines()
	}
	return each(on, func(n *nodes.Node) error {
		// ctr waits for a containerd that is still starting.
		_, err := n.Run(ctx, "ctr", "--connect-timeout=1m", "--namespace=k8s.io", "images", "import", "/shared/"+filepath.Base(dir)+"/image.tar")
		return err
	})
}

// HasImage reports whether every node has an image of a fully qualified name.
func (c *Cluster) HasImage(ctx context.Context, name string) bool {
	return !slices.ContainsFunc(c.Nodes, func(n *nodes.Node) bool {
		out, err := n.Run(ctx, "ctr", "--namespace=k8s.io", "images", "list", "--quiet")
		return err != nil || !slices.Contains(strings.Fields(out), name)
	})
}
