package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/log"

	"quoin.dev/quoin/robustness/node/subnet"
)

// label marks everything that the lab creates. On containers and networks, its value is the subnet number. Their lab is still running as
// long as that subnet is claimed.
const label = "quoin-lab"

// imageRetention is the age, counted from the build, at which Clean removes an unused image.
const imageRetention = 72 * time.Hour

// configureLibrary disables the logging and the reaper of testcontainers. The reaper's image would have to be pulled, and the reaper would
// remove images that the lab reuses. It must be called before the first use of the library.
var configureLibrary = sync.OnceValue(func() error {
	log.SetDefault(log.NewNoopLogger())
	return os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
})

// connect connects to the container engine.
func connect(ctx context.Context) (*testcontainers.DockerProvider, error) {
	if err := configureLibrary(); err != nil {
		return nil, err
	}
	p, err := testcontainers.NewDockerProvider(testcontainers.WithLogger(log.NewNoopLogger()))
	if err != nil {
		return nil, fmt.Errorf("container engine: %w", err)
	}
	if err := p.Health(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("container engine: %w", err), p.Close())
	}
	return p, nil
}

// Check returns an error if this machine cannot run a Host. The lab enters the containers' network namespaces, so it must run as root on
// the same machine as the engine.
func Check(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("the lab's containers need root")
	}
	p, err := connect(ctx)
	if err != nil {
		return err
	}
	return p.Close()
}

// Clean removes the containers and networks of labs that are no longer running, and unused images that are a few days old.
func Clean(ctx context.Context) error {
	p, err := connect(ctx)
	if err != nil {
		return err
	}
	defer p.Close()
	ours := client.Filters{}.Add("label", label)
	list, err := p.Client().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: ours})
	if err != nil {
		return fmt.Errorf("list containers of the lab: %w", err)
	}
	var errs []error
	for _, c := range list.Items {
		errs = append(errs, ifUnclaimed(c.Labels, func() error {
			_, err := p.Client().ContainerRemove(ctx, c.ID, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
			return ignoreMissing(err)
		}))
	}
	networks, err := p.Client().NetworkList(ctx, client.NetworkListOptions{Filters: ours})
	if err != nil {
		return errors.Join(append(errs, fmt.Errorf("list networks of the lab: %w", err))...)
	}
	for _, n := range networks.Items {
		errs = append(errs, ifUnclaimed(n.Labels, func() error {
			_, err := p.Client().NetworkRemove(ctx, n.ID, client.NetworkRemoveOptions{})
			return ignoreMissing(err)
		}))
	}
	_, err = p.Client().ImagePrune(ctx, client.ImagePruneOptions{
		Filters: ours.Clone().Add("dangling", "false").Add("until", imageRetention.String()),
	})
	return errors.Join(append(errs, ignoreMissing(err))...)
}

// ifUnclaimed calls f if the labels belong to a lab that is no longer running.
func ifUnclaimed(labels map[string]string, f func() error) error {
	n, err := strconv.Atoi(labels[label])
	if err != nil {
		return nil // not created by a lab
	}
	return subnet.Unclaimed(n, f)
}

// ignoreMissing ignores the errors that occur when another process removes the same object concurrently.
func ignoreMissing(err error) error {
	if errdefs.IsNotFound(err) || errdefs.IsConflict(err) {
		return nil
	}
	return err
}
