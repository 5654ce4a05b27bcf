//go:build linux

package cluster

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"golang.org/x/sync/errgroup"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
	"quoin.dev/quoin/internal/kubetools"
)

//go:embed files
var files embed.FS

// createdFile marks a cluster as ready for use.
const createdFile = "created"

func (c *Cluster) create(ctx context.Context, prepare func(context.Context, *nodes.Node) error) error {
	if err := errors.Join(c.writeFiles(), c.installTools()); err != nil {
		return err
	}
	err := each(c.machines(), func(n *nodes.Node) error {
		if err := n.Boot(ctx); err != nil || prepare == nil {
			return err
		}
		return prepare(ctx, n)
	})
	if err != nil {
		return err
	}
	if err := c.importSystemImages(ctx); err != nil {
		return err
	}
	// CoreDNS and kube-proxy start when the kubeconfig appears.
	const initialize = "kubeadm init --config=/shared/init.yaml --upload-certs &&" +
		" cp /etc/kubernetes/admin.conf /shared/new.conf && mv /shared/{new,admin}.conf"
	if _, err := c.ControlPlane().Run(ctx, "bash", "-c", initialize); err != nil {
		return err
	}
	if err := c.joinAll(ctx); err != nil {
		return err
	}
	if c.api, err = newAPI(c.Kubeconfig(), c.Dial); err != nil {
		return err
	}
	if _, err := c.Kubectl(ctx, "apply", "--filename="+c.network.Shared("storage.yaml")); err != nil {
		return err
	}
	if err := c.AwaitReady(ctx); err != nil {
		return err
	}
	return os.WriteFile(c.network.Shared(createdFile), nil, 0o644)
}

func (c *Cluster) joinAll(ctx context.Context) error {
	if !c.stacked {
		return each(c.Nodes[1:], func(n *nodes.Node) error { return join(ctx, n) })
	}
	// A store accepts one learner at a time.
	for _, n := range c.Nodes[1:] {
		if err := join(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func join(ctx context.Context, n *nodes.Node) error {
	_, err := n.Run(ctx, "kubeadm", "join", "--config=/shared/join.yaml")
	return err
}

// AwaitReady waits until all nodes are ready, and the API server is reachable through DNS and its Service.
func (c *Cluster) AwaitReady(ctx context.Context) error {
	return retry(ctx, func() error {
		for _, n := range c.Nodes {
			if ready, err := c.NodeReady(ctx, n); err != nil || !ready {
				return errors.Join(fmt.Errorf("%s is not ready", n.Name), err)
			}
		}
		conn, err := c.Dial(ctx, "kubernetes.default.svc.cluster.local:443")
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// NodeReady reports whether the control plane considers a node ready.
func (c *Cluster) NodeReady(ctx context.Context, n *nodes.Node) (bool, error) {
	var node struct {
		Status struct{ Conditions conditions }
	}
	err := c.api.get(ctx, "nodes/"+n.Name, &node)
	return node.Status.Conditions.ready(), err
}

// writeFiles renders the configuration files to the shared directory.
func (c *Cluster) writeFiles() error {
	templates, err := template.ParseFS(files, "files/*")
	if err != nil {
		return err
	}
	values := map[string]any{
		"KubernetesVersion": kubetools.KubernetesVersion, "EtcdVersion": c.etcdVersion(), "BusyboxImage": BusyboxImage, "CNIPlugins": cniPlugins,
		"ControlPlaneIP": c.ControlPlane().IP, "Endpoint": c.endpoint(), "Stacked": c.stacked, "Machines": c.machines(),
		"Token": "quoin0.0123456789abcdef", "CertificateKey": strings.Repeat("ab", 32),
	}
	for _, t := range templates.Templates() {
		var text bytes.Buffer
		if err := t.Execute(&text, values); err != nil {
			return err
		}
		if err := os.WriteFile(c.network.Shared(t.Name()), text.Bytes(), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) installTools() error {
	err := errors.Join(c.Install("kubernetes", c.tools.kubernetes), c.Install("kubectl", c.tools.kubectl), c.Install("coredns", c.tools.coreDNS))
	for _, name := range kubetools.Components {
		err = errors.Join(err, os.Symlink("kubernetes", c.network.Shared("bin/"+name)))
	}
	return err
}

// Install puts a copy of a binary in the PATH of all nodes.
func (c *Cluster) Install(name, binary string) error {
	content, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	path := c.network.Shared("bin/" + name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o755)
}

// each calls f for all nodes concurrently.
func each(all []*nodes.Node, f func(*nodes.Node) error) error {
	var group errgroup.Group
	for _, n := range all {
		group.Go(func() error { return f(n) })
	}
	return group.Wait()
}
