//go:build linux

package cluster

import (
	"context"
	"net"
	"slices"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

// StackedCount is the number of control-plane nodes in a stacked cluster.
const StackedCount = 3

const loadBalancerPort = "8443"

// endpoint returns the address at which the nodes reach the Kubernetes API.
func (c *Cluster) endpoint() string {
	if c.stacked {
		return net.JoinHostPort(c.ControlPlane().IP, loadBalancerPort)
	}
	return net.JoinHostPort(c.ControlPlane().IP, apiServerPort)
}

// machines returns the nodes that are booted, whether or not they have joined.
func (c *Cluster) machines() []*nodes.Node {
	if c.Spare == nil {
		return c.Nodes
	}
	return append(slices.Clone(c.Nodes), c.Spare)
}

// ReplaceLast retires the last node of a stacked cluster as kubeadm's manual describes, and joins Spare in its place.
func (c *Cluster) ReplaceLast(ctx context.Context) error {
	last := len(c.Nodes) - 1
	old := c.Nodes[last]
	if _, err := c.Kubectl(ctx, "drain", old.Name, "--timeout=3m"); err != nil {
		return err
	}
	if _, err := old.Run(ctx, "kubeadm", "reset", "--force", "--cri-socket=unix:///run/containerd/containerd.sock"); err != nil {
		return err
	}
	if err := old.Crash(ctx); err != nil {
		return err
	}
	c.Nodes[last], c.Spare = c.Spare, nil
	if _, err := c.Kubectl(ctx, "delete", "node", old.Name); err != nil {
		return err
	}
	if err := join(ctx, c.Nodes[last]); err != nil {
		return err
	}
	return c.AwaitReady(ctx)
}
