//go:build linux

package cluster

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/kubetools"
)

// The versions of etcd that a control plane starts on.
const (
	EtcdVersion        = "3.6.16"
	StackedEtcdVersion = "3.7.5"
)

func (c *Cluster) etcdVersion() string {
	if c.stacked {
		return StackedEtcdVersion
	}
	return EtcdVersion
}

const (
	cniPlugins = "/usr/lib/cni"
	busybox    = "/bin/busybox"
)

// packages lists the Debian packages that the cluster needs, each with one of its programs.
var packages = []struct{ name, program string }{
	{"containerd", "ctr"}, {"containernetworking-plugins", cniPlugins + "/ptp"}, {"curl", "curl"}, {"haproxy", "haproxy"},
	{"iproute2", "ip"}, {"nftables", "nft"}, {"runc", "runc"}, {"tini", "tini"}, {"util-linux", "nsenter"},
}

// Supported returns why this machine cannot run a cluster, or nil.
func Supported() error {
	if os.Geteuid() != 0 {
		return errors.New("a Kubernetes cluster needs root")
	}
	if _, err := os.Stat("/sys/fs/cgroup/memory/tasks"); err != nil {
		return errors.New("the nodes of the Kubernetes cluster need cgroup v1")
	}
	var missing []string
	for _, p := range packages {
		if _, err := exec.LookPath(p.program); err != nil {
			missing = append(missing, p.name)
		}
	}
	if !static(busybox) {
		missing = append(missing, "busybox-static")
	}
	if len(missing) > 0 {
		return fmt.Errorf("a Kubernetes cluster needs more packages: apt-get install %s", strings.Join(missing, " "))
	}
	return nil
}

func static(binary string) bool {
	f, err := elf.Open(binary)
	if err != nil {
		return false
	}
	defer f.Close()
	return !slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
}

// tools are the paths of the binaries that are built from source.
type tools struct{ kubernetes, kubectl, coreDNS, helm, etcd string }

func buildTools(ctx context.Context, etcdVersion string) (t tools, err error) {
	for _, tool := range []struct {
		path  *string
		build func(context.Context) (string, error)
	}{
		{&t.kubernetes, kubetools.Kubernetes}, {&t.kubectl, kubetools.Kubectl}, {&t.coreDNS, kubetools.CoreDNS}, {&t.helm, kubetools.Helm},
		{&t.etcd, func(ctx context.Context) (string, error) { return build.Etcd(ctx, etcdVersion) }},
	} {
		if *tool.path, err = tool.build(ctx); err != nil {
			return t, err
		}
	}
	return t, nil
}
