// Package cluster adds quoin's client, timeouts and a temporary directory to package launch, for the end-to-end suites.
package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/launch"
)

// readyTimeout bounds how long a member may take to say that it is ready.
const readyTimeout = time.Minute

// Options of a new cluster.
type Options struct {
	Members int
	// Flags are given to every member behind those that the cluster needs.
	Flags []string
	// Program, if set, is what the members run instead of quoin: a package of this repository with the same flags.
	Program string
	// Secure, if set, makes all URLs https, and returns the settings with which clients connect, for each connection anew. The
	// flags of the members have to say which certificates they show.
	Secure func() *tls.Config
	// Proxy makes clients connect through gRPC proxies, which get ProxyFlags.
	Proxy      bool
	ProxyFlags []string
}

// Cluster is a set of members that know each other.
type Cluster struct {
	Members []*Member
	options Options
	dir     string
	proxies proxies

	open         context.Context // holds the ports until Close
	releasePorts context.CancelFunc
}

// Build returns the binary of a program of this repository.
func Build(program string) (string, error) { return build.UnderTest(context.Background(), program) }

// New creates a cluster of members that are not started yet.
func New(o Options) (*Cluster, error) {
	dir, err := os.MkdirTemp("", "quoin-e2e-")
	if err != nil {
		return nil, err
	}
	c := &Cluster{options: o, dir: dir, proxies: proxies{started: map[string]*Member{}}}
	c.open, c.releasePorts = context.WithCancel(context.Background())
	if o.Proxy {
		_, err = Build(build.Proxy) // now, so that it does not count against a spec's deadlines
	}
	for err == nil && len(c.Members) < o.Members {
		_, err = c.Newcomer()
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	launch.Bootstrap(c.Members...)
	return c, nil
}

// Newcomer prepares one more member. It is neither started nor added to the member list.
func (c *Cluster) Newcomer() (*Member, error) {
	m, err := c.newMember(fmt.Sprint("m", len(c.Members)), cmp.Or(c.options.Program, build.Server))
	if err != nil {
		return nil, err
	}
	m.Flags = c.options.Flags
	c.Members = append(c.Members, m)
	return m, nil
}

func (c *Cluster) newMember(name, program string) (*Member, error) {
	binary, err := Build(program)
	if err != nil {
		return nil, err
	}
	scheme := "http"
	if c.options.Secure != nil {
		scheme = "https"
	}
	m, err := launch.New(c.open, name, binary, c.dir, scheme)
	return &Member{m}, err
}

// Start starts all members and waits until each is ready.
func (c *Cluster) Start() error { return start(c.Members...) }

// Close kills what still runs and removes all files.
func (c *Cluster) Close() {
	for _, m := range append(c.Proxies(), c.Members...) {
		_ = m.Kill()
	}
	c.releasePorts()
	_ = os.RemoveAll(c.dir)
}

// Endpoints are the client URLs of all members.
func (c *Cluster) Endpoints() []string { return launch.ClientURLs(c.Members) }

// Client connects to all members, or to the given ones only; with Options.Proxy, through a proxy.
func (c *Cluster) Client(members ...*Member) (*client.Client, error) {
	frontends, err := c.Frontends(members...)
	if err != nil {
		return nil, err
	}
	// Calls fail on purpose in these suites; their errors are looked at, not logged.
	return client.New(client.Config{Endpoints: launch.ClientURLs(frontends), DialTimeout: readyTimeout, GetTLS: c.options.Secure, Logger: zap.NewNop()})
}

// Leader returns the member that leads, as the members themselves say.
func (c *Cluster) Leader(ctx context.Context) (*Member, error) {
	for {
		for _, m := range c.Members {
			if !m.Running() {
				continue
			}
			if leads, err := m.leads(ctx, c.options.Secure); err == nil && leads {
				return m, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("no member says that it leads: %w", ctx.Err())
		case <-time.After(pollInterval):
		}
	}
}

// pollInterval is how often a condition outside of this process is looked at.
const pollInterval = 50 * time.Millisecond
