package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// proxies are the gRPC proxies of a cluster, one for each set of members that a client has asked for.
type proxies struct {
	binary string // empty: clients connect to the members
	flags  []string

	mu      sync.Mutex         // guards started; held while a proxy starts
	started map[string]*Member // by the value of --endpoints
}

// Frontends returns the processes that clients connect to in order to reach the given members, or all. These are the members themselves,
// or with Options.Proxy one gRPC proxy, which is started on first use; one of the members has to run then.
func (c *Cluster) Frontends(members ...*Member) ([]*Member, error) {
	if len(members) == 0 {
		members = c.Members
	}
	if c.proxies.binary == "" {
		return members, nil
	}
	c.proxies.mu.Lock()
	defer c.proxies.mu.Unlock()
	endpoints := strings.Join(clientURLs(members), ",")
	if p := c.proxies.started[endpoints]; p != nil {
		return []*Member{p}, nil
	}
	ports, err := c.reserve(1)
	if err != nil {
		return nil, err
	}
	name, address := fmt.Sprint("proxy", len(c.proxies.started)), fmt.Sprint("127.0.0.1:", ports[0])
	p := &Member{
		Name: name, ClientURL: c.scheme() + "://" + address,
		Dir: filepath.Join(c.dir, name), LogFile: filepath.Join(c.dir, name+".log"), binary: c.proxies.binary,
	}
	p.proxyArgs = slices.Concat([]string{
		"grpc-proxy", "start", "--endpoints=" + endpoints, "--listen-addr=" + address, "--advertise-client-url=" + p.ClientURL, "--data-dir=" + p.Dir,
	}, c.proxies.flags)
	c.proxies.started[endpoints] = p
	return []*Member{p}, p.Start()
}

// Proxies returns the proxies that were started.
func (c *Cluster) Proxies() (all []*Member) {
	c.proxies.mu.Lock()
	defer c.proxies.mu.Unlock()
	for _, p := range c.proxies.started {
		all = append(all, p)
	}
	return all
}
