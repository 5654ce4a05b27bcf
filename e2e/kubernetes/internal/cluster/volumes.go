//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"path"
	"strings"
)

// spareVolumes is how many unclaimed volumes each node and the shared class get. A deleted claim does not return its volume.
const spareVolumes = 8

// volumeManifest takes the name, the class, the access modes, the path, and the label and value that select the nodes.
const volumeManifest = `
metadata: {name: %s}
spec:
  storageClassName: %s
  accessModes: [%s]
  capacity: {storage: 100Gi}
  local: {path: %s}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: %s, operator: In, values: [%s]}]}]
`

// A volume is named OWNER-SUFFIX. The owner is a node, or sharedClass for a volume that all nodes mount.
const sharedClass = "shared"

func volumeOwner(volume string) string {
	owner, _, _ := strings.Cut(volume, "-")
	return owner
}

// provideVolumes stands in for a dynamic provisioner.
func (c *Cluster) provideVolumes(ctx context.Context) error {
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Spec     struct{ ClaimRef *struct{} }
		}
	}
	if err := c.api.get(ctx, "persistentvolumes", &list); err != nil {
		return err
	}
	spare := map[string]int{}
	for _, volume := range list.Items {
		if volume.Spec.ClaimRef == nil {
			spare[volumeOwner(volume.Metadata.Name)]++
		}
	}
	owners := []string{sharedClass}
	for _, n := range c.Nodes {
		owners = append(owners, n.Name)
	}
	for _, owner := range owners {
		for range spareVolumes - spare[owner] {
			if err := c.createVolume(ctx, owner); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Cluster) createVolume(ctx context.Context, owner string) error {
	name := owner + "-" + randomSuffix()
	if err := os.MkdirAll(c.volumeDir(name), 0o755); err != nil {
		return err
	}
	manifest := fmt.Sprintf(volumeManifest, name, "local", "ReadWriteOnce", "/var/volumes/"+name, "kubernetes.io/hostname", owner)
	if owner == sharedClass {
		manifest = fmt.Sprintf(volumeManifest, name, owner, "ReadWriteOnce, ReadWriteMany", "/shared/volumes/"+name, "kubernetes.io/os", "linux")
	}
	return c.api.create(ctx, "persistentvolumes", manifest)
}

func (c *Cluster) volumeDir(volume string) string {
	if n := c.Node(volumeOwner(volume)); n != nil {
		return n.Path(path.Join("var/volumes", volume))
	}
	return c.network.Shared(path.Join("volumes", volume))
}

// VolumeDir returns the directory on this machine that backs a bound claim.
func (ns *Namespace) VolumeDir(ctx context.Context, claim string) (string, error) {
	var object struct{ Spec struct{ VolumeName string } }
	if err := ns.cluster.api.get(ctx, ns.path("persistentvolumeclaims/"+claim), &object); err != nil {
		return "", err
	}
	if object.Spec.VolumeName == "" {
		return "", fmt.Errorf("claim %s is not bound", claim)
	}
	return ns.cluster.volumeDir(object.Spec.VolumeName), nil
}
