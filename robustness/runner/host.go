//go:build linux

package runner

import (
	"context"
	"errors"
	"fmt"
	"os"

	"quoin.dev/quoin/robustness/node"
	"quoin.dev/quoin/robustness/node/containers"
	"quoin.dev/quoin/robustness/node/namespaces"
)

// Values of Options.Host, which select where members run.
const (
	HostAuto       = "auto"
	HostContainers = "containers"
	HostNamespaces = "namespaces"
)

// CanRun returns an error if this machine does not support the given host. For auto, either host suffices.
func CanRun(ctx context.Context, host string) error {
	if os.Geteuid() != 0 {
		return errors.New("the lab needs root to create network namespaces and inject faults: run it with sudo")
	}
	switch host {
	case HostContainers:
		return containers.Check(ctx)
	case HostNamespaces:
		return namespaces.Check()
	case HostAuto, "":
		inContainers := containers.Check(ctx)
		if inContainers == nil {
			return nil
		}
		if inNamespaces := namespaces.Check(); inNamespaces != nil {
			return errors.Join(fmt.Errorf("containers: %w", inContainers), fmt.Errorf("namespaces: %w", inNamespaces))
		}
		return nil
	default:
		return fmt.Errorf("unknown host %q: use namespaces, containers or auto", host)
	}
}

func openHost(ctx context.Context, host string) (node.Host, error) {
	if err := CanRun(ctx, host); err != nil {
		return nil, err
	}
	if host == HostContainers || host != HostNamespaces && containers.Check(ctx) == nil {
		return containers.New(ctx)
	}
	return namespaces.New()
}

// Clean removes the resources left behind by lab processes that are no longer running.
func Clean(ctx context.Context) error {
	var errs []error
	if containers.Check(ctx) == nil {
		errs = append(errs, containers.Clean(ctx))
	}
	if namespaces.Check() == nil {
		errs = append(errs, namespaces.Clean())
	}
	return errors.Join(errs...)
}
