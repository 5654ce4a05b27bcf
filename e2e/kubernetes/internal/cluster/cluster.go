//go:build linux

// Package cluster runs a kubeadm cluster on the machines of package nodes, without pulling an image.
//
// The first node runs a control plane on etcd, and CoreDNS. Every node accepts pods. NetworkPolicies are not enforced.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

// NodeCount allows five pods that require a node each.
const NodeCount = 5

// Options say where a cluster is and how long it lives.
type Options struct {
	// Dir holds all files of the cluster. It must not exist, unless a cluster is running in it. Its file system must support overlayfs.
	Dir string
	// Keep leaves a new cluster running when this process exits.
	Keep bool
	// Stacked selects three control-plane nodes with leader election, behind a load balancer on the first. Each API server uses only its
	// local member. A fourth node is booted but has not joined.
	Stacked bool
	// Prepare, unless nil, is called for each node after it has booted and before kubeadm runs.
	Prepare func(context.Context, *nodes.Node) error
}

// Cluster is a running Kubernetes cluster.
type Cluster struct {
	Nodes []*nodes.Node
	// Spare is the node of a stacked cluster that is not among Nodes.
	Spare *nodes.Node

	stacked bool
	network *nodes.Network
	tools   tools
	api     *api
}

// Start returns the cluster that is running in the directory, or creates one. The first call on a machine compiles Kubernetes.
func Start(ctx context.Context, o Options) (_ *Cluster, err error) {
	network := nodes.Open(o.Dir, NodeCount)
	c := &Cluster{Nodes: network.Nodes, stacked: o.Stacked, network: network}
	if o.Stacked {
		c.Nodes, c.Spare = slices.Clone(network.Nodes[:StackedCount]), network.Nodes[StackedCount]
	}
	if c.tools, err = buildTools(ctx, c.etcdVersion()); err != nil {
		return nil, err
	}
	if network.Running() {
		return c, c.attach(ctx)
	}
	if err := network.Start(ctx, o.Keep); err != nil {
		return nil, err
	}
	if err := c.create(ctx, o.Prepare); err != nil {
		err = fmt.Errorf("create a Kubernetes cluster: %w\n%s", err, c.NodeLogs())
		return nil, errors.Join(err, c.Stop(context.WithoutCancel(ctx)))
	}
	return c, nil
}

// attach waits until the process that creates the cluster has finished.
func (c *Cluster) attach(ctx context.Context) (err error) {
	err = retry(ctx, func() error {
		_, err := os.Stat(c.network.Shared(createdFile))
		return err
	})
	if err == nil {
		c.api, err = newAPI(c.Kubeconfig(), c.Dial)
	}
	return err
}

// Stop removes the cluster with all its processes, cgroups and files.
func (c *Cluster) Stop(ctx context.Context) error { return c.network.Stop(ctx) }

// ControlPlane returns the first node that runs a control plane.
func (c *Cluster) ControlPlane() *nodes.Node { return c.Nodes[0] }

// Node returns the node with a name, or nil.
func (c *Cluster) Node(name string) *nodes.Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Kubeconfig returns the path of the administrator's kubeconfig. Its server is reachable only from a node.
func (c *Cluster) Kubeconfig() string { return c.network.Shared("admin.conf") }

// Dial opens a TCP connection from the control-plane node. The host is an IP address or a fully qualified name in the cluster's DNS.
func (c *Cluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	from := c.ControlPlane()
	if net.ParseIP(host) == nil {
		resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return from.Dial(ctx, network, net.JoinHostPort(from.IP, "53"))
		}}
		// The final dot turns off this machine's search domains.
		addresses, err := resolver.LookupNetIP(ctx, "ip4", host+".")
		if err != nil {
			return nil, err
		}
		host = addresses[0].Unmap().String()
	}
	return from.Dial(ctx, "tcp", net.JoinHostPort(host, port))
}

// retryTimeout is long because the control plane is slow on a busy machine.
const retryTimeout = 5 * time.Minute

// retry calls f until it succeeds. After retryTimeout, it returns the last error.
func retry(ctx context.Context, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-time.After(500 * time.Millisecond):
		}
	}
}
