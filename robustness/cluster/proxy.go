package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"quoin.dev/quoin/robustness/build"
)

// proxyReadyLine is what the gRPC proxy logs once it has reached a member.
var proxyReadyLine = []byte("connected to the cluster")

// QuoinProxy builds the proxy of this repository.
func QuoinProxy(ctx context.Context, b Build) (Program, error) {
	binary, err := build.Quoin(ctx, build.Spec{Package: "quoin.dev/proxy/cmd/quoin-proxy", Race: b.Race, Tags: b.Tags, Overlay: b.Overlay})
	return Program{Name: "quoin-proxy", Binary: binary}, err
}

// NewProxy prepares a gRPC proxy for the current members, on a node of its own. Its process is controlled like that of a member, but it is
// not among Members: the caller starts and stops it.
func (c *Cluster) NewProxy(ctx context.Context, name string, p Program) (*Member, error) {
	if c.certs != nil {
		return nil, errors.New("the lab has no certificates for a proxy")
	}
	n, err := c.options.Host.New(ctx, name)
	if err != nil {
		return nil, err
	}
	address := fmt.Sprintf("%s:%d", n.Addr(), clientPort)
	return &Member{
		Name: name, ClientURL: "http://" + address, LogFile: filepath.Join(c.options.Dir, name+".log"),
		cluster: c, node: n, program: p, seenDir: c.options.Dir,
		proxyArgs: []string{"grpc-proxy", "start", "--listen-addr=" + address, "--endpoints=" + strings.Join(c.Endpoints(), ",")},
	}, nil
}
