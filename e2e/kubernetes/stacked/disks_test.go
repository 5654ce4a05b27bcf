//go:build linux

package stacked_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/loopdisk"
)

// disks gives each member a device of its own.
type disks struct {
	dir string

	mu     sync.Mutex // guards byNode while the nodes boot
	byNode map[*nodes.Node]*loopdisk.Disk
}

func (d *disks) mount(ctx context.Context, n *nodes.Node) error {
	disk, err := loopdisk.Mount(filepath.Join(d.dir, n.Name))
	if err != nil {
		return err
	}
	d.mu.Lock()
	if d.byNode == nil {
		d.byNode = map[*nodes.Node]*loopdisk.Disk{}
	}
	d.byNode[n] = disk
	d.mu.Unlock()
	const script = "mknod /dev/etcd b %s && mkdir -p /var/lib/etcd && mount /dev/etcd /var/lib/etcd && chmod 700 /var/lib/etcd"
	_, err = n.Run(ctx, "sh", "-c", fmt.Sprintf(script, strings.Replace(disk.Device, ":", " ", 1)))
	return err
}

func (d *disks) unmount() (err error) {
	for _, disk := range d.byNode {
		err = errors.Join(err, disk.Unmount())
	}
	return err
}

// slow limits the disk to ten writes a second for a while.
func (d *disks) slow(ctx context.Context, n *nodes.Node, duration time.Duration) {
	GinkgoHelper()
	cgroups, err := n.Cgroups()
	Expect(err).NotTo(HaveOccurred())
	limit := func(writesPerSecond int64) {
		Expect(cgroup.LimitIOBelow(cgroups, d.byNode[n].Device, cgroup.IOLimit{Write: cgroup.IO{Operations: writesPerSecond}})).To(Succeed())
	}
	defer limit(0)
	limit(10)
	before := memberMetrics(ctx, n)
	wait(ctx, duration)
	after := memberMetrics(ctx, n)
	increase := func(name string) float64 { return after.sum(name) - before.sum(name) }
	const syncs = "etcd_disk_wal_fsync_duration_seconds"
	mean := increase(syncs+"_sum") / increase(syncs+"_count")
	GinkgoWriter.Printf("a WAL sync took %.0f ms on average\n", mean*1000)
	Expect(mean).To(BeNumerically(">", 0.1), "the seconds for a WAL sync on the slow disk")
}

// freeze blocks all writes to the disk for a while.
func (d *disks) freeze(ctx context.Context, n *nodes.Node, duration time.Duration) {
	GinkgoHelper()
	disk := d.byNode[n]
	Expect(filepath.Join(disk.Dir, "member", "wal")).To(BeADirectory())
	Expect(disk.Freeze()).To(Succeed())
	defer func() { Expect(disk.Thaw()).To(Succeed()) }()
	wait(ctx, duration)
}

func wait(ctx context.Context, duration time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
}
