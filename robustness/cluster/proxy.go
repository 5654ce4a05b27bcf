package cluster

import (
	"context"
	"errors"

	"quoin.dev/quoin/internal/build"
)

// QuoinProxy builds the proxy of this repository.
func QuoinProxy(ctx context.Context, b Build) (Program, error) {
	binary, err := build.Quoin(ctx, build.Spec{Package: build.Proxy, Race: b.Race, Tags: b.Tags, Overlay: b.Overlay})
	return Program{Name: "quoin-proxy", Binary: binary}, err
}

// NewProxy prepares a gRPC proxy for the current members, on a node of its own. Its process is controlled like that of a member, but it is
// not among Members: the caller starts and stops it.
func (c *Cluster) NewProxy(ctx context.Context, name string, p Program) (*Member, error) {
	if c.certs != nil {
		return nil, errors.New("the lab has no certificates for a proxy")
	}
	m, err := c.newNode(ctx, name, p)
	if err != nil {
		return nil, err
	}
	m.Dir = c.options.Dir
	m.AsProxy(c.Endpoints())
	return m, nil
}
