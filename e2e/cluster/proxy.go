package cluster

import (
	"fmt"
	"strings"
	"sync"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/launch"
)

// proxies are the gRPC proxies of a cluster, one for each set of members that a client has asked for.
type proxies struct {
	mu      sync.Mutex         // guards started; held while a proxy starts
	started map[string]*Member // by the value of --endpoints
}

// Frontends returns the processes that clients connect to in order to reach the given members, or all. These are the members themselves,
// or with Options.Proxy one gRPC proxy, which is started on first use; one of the members has to run then.
func (c *Cluster) Frontends(members ...*Member) ([]*Member, error) {
	if len(members) == 0 {
		members = c.Members
	}
	if !c.options.Proxy {
		return members, nil
	}
	c.proxies.mu.Lock()
	defer c.proxies.mu.Unlock()
	urls := launch.ClientURLs(members)
	endpoints := strings.Join(urls, ",")
	if p := c.proxies.started[endpoints]; p != nil {
		return []*Member{p}, nil
	}
	p, err := c.newMember(fmt.Sprint("proxy", len(c.proxies.started)), build.Proxy)
	if err != nil {
		return nil, err
	}
	p.AsProxy(urls, c.options.ProxyFlags...)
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
