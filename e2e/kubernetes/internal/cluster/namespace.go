//go:build linux

package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
)

// Namespace is a Kubernetes namespace.
type Namespace struct {
	Name string

	cluster *Cluster
}

// Namespace returns an existing namespace.
func (c *Cluster) Namespace(name string) *Namespace { return &Namespace{Name: name, cluster: c} }

// NewNamespace creates a namespace that enforces the restricted pod security level, and provides volumes for it.
func (c *Cluster) NewNamespace(ctx context.Context) (*Namespace, error) {
	ns := c.Namespace("test-" + randomSuffix())
	manifest := fmt.Sprintf("metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: restricted}}", ns.Name)
	if err := c.api.create(ctx, "namespaces", manifest); err != nil {
		return nil, err
	}
	if err := c.provideVolumes(ctx); err != nil {
		return nil, err
	}
	// Pods are rejected until the controller manager has created this account.
	return ns, retry(ctx, func() error { return c.api.get(ctx, ns.path("serviceaccounts/default"), new(struct{})) })
}

func randomSuffix() string { return strings.ToLower(rand.Text()[:6]) }

func (ns *Namespace) path(below string) string { return "namespaces/" + ns.Name + "/" + below }

// Delete starts to delete the namespace with all its objects.
func (ns *Namespace) Delete(ctx context.Context) error {
	_, err := ns.cluster.api.call(ctx, http.MethodDelete, "namespaces/"+ns.Name, nil)
	return err
}

// Pod is the state of a pod.
type Pod struct {
	Name, UID, Node, IP, Phase string
	// Ready is false once the pod is terminating.
	Ready bool
	// Restarts is the sum over all containers.
	Restarts int
	// Images are those that the pod's spec names.
	Images []string
}

// Pods returns the pods of the namespace, sorted by name.
func (ns *Namespace) Pods(ctx context.Context) ([]Pod, error) {
	var list struct {
		Items []struct {
			Metadata struct{ Name, UID, DeletionTimestamp string }
			Spec     struct {
				NodeName   string
				Containers []struct{ Image string }
			}
			Status struct {
				Phase, PodIP      string
				Conditions        conditions
				ContainerStatuses []struct{ RestartCount int }
			}
		}
	}
	if err := ns.cluster.api.get(ctx, ns.path("pods"), &list); err != nil {
		return nil, err
	}
	var pods []Pod
	for _, item := range list.Items {
		pod := Pod{
			Name: item.Metadata.Name, UID: item.Metadata.UID, Node: item.Spec.NodeName, IP: item.Status.PodIP, Phase: item.Status.Phase,
			Ready: item.Status.Conditions.ready() && item.Metadata.DeletionTimestamp == "",
		}
		for _, c := range item.Status.ContainerStatuses {
			pod.Restarts += c.RestartCount
		}
		for _, c := range item.Spec.Containers {
			pod.Images = append(pod.Images, c.Image)
		}
		pods = append(pods, pod)
	}
	return pods, nil
}
