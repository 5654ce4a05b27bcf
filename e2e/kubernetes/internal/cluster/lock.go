//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// Lock coordinates the tests of all processes that use the cluster. A test that disrupts a node or the control plane needs an exclusive
// lock, and any other a shared one.
func (c *Cluster) Lock(ctx context.Context, exclusive bool) (unlock func() error, err error) {
	// A process that waits holds the queue, so that later shared locks cannot starve an exclusive one.
	queue, err := flock(ctx, c.network.Shared("queue.lock"), syscall.LOCK_EX)
	if err != nil {
		return nil, err
	}
	defer queue.Close()
	mode := syscall.LOCK_SH
	if exclusive {
		mode = syscall.LOCK_EX
	}
	file, err := flock(ctx, c.network.Shared("cluster.lock"), mode)
	if err != nil {
		return nil, err
	}
	return file.Close, nil
}

func flock(ctx context.Context, path string, mode int) (*os.File, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	for {
		err := syscall.Flock(int(file.Fd()), mode|syscall.LOCK_NB)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) || ctx.Err() != nil {
			return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), file.Close())
		}
		time.Sleep(100 * time.Millisecond)
	}
}
