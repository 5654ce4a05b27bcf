package preflight

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/cluster/autocluster"
)

// cluster checks the initial members and the advertised URLs.
func (r *report) cluster(ctx context.Context) {
	r.advertised("advertise-client-urls", r.cfg.Cluster.AdvertiseClientURLs)
	r.advertised("initial-advertise-peer-urls", r.cfg.Cluster.InitialAdvertisePeerURLs)
	d := r.cfg.Discovery
	auto := r.cfg.Cluster.InitialClusterState == config.ClusterStateAuto
	switch refusal := r.cfg.CheckBootstrap(); {
	case r.cfg.Cluster.SizeFile != "":
		r.desiredSize() // the members above it need not resolve
		return
	case r.hasData && !auto:
		return
	case !r.hasData && refusal != nil:
		r.add(Problem, "settings", "", "%v", refusal)
		return
	case d.SRV != "":
		r.add(OK, "discovery-srv", "", "the initial members will be discovered at startup from the SRV records of %s", d.SRV)
		return
	case len(d.Endpoints) > 0:
		r.add(OK, "discovery-endpoints", "", "the initial members will be discovered at startup through %s", strings.Join(d.Endpoints, ", "))
		return
	}
	founders, err := clusterurl.ParseFounders(r.cfg.Cluster.InitialCluster)
	if err != nil { // Parse has refused it
		r.add(Problem, "initial-cluster", "", "%v", err)
		return
	}
	const flag = "initial-cluster"
	own, listed := founders[r.cfg.Name]
	switch {
	case !listed:
		r.add(Problem, flag, "add "+r.cfg.Name+"=URL to --initial-cluster, or set --name to a listed name", "member %q is not among the initial members: %s", r.cfg.Name, strings.Join(founders.Names(), ", "))
	case !sameURLs(own, r.cfg.Cluster.InitialAdvertisePeerURLs):
		r.add(Warning, flag, "use the same URLs in both, unless they resolve to the same address", "--initial-cluster has %s for this member, but --initial-advertise-peer-urls has %s",
			strings.Join(own, ","), strings.Join(config.Strings(r.cfg.Cluster.InitialAdvertisePeerURLs), ","))
	}
	if founders.DuplicateURL() {
		r.add(Problem, flag, "give each member a unique URL", "two members have the same URL")
	}
	if n := len(founders); n > 1 && n%2 == 0 {
		r.add(Warning, flag, "use an odd number of members", "%d members have the same fault tolerance as %d", n, n-1)
	}
	for _, name := range founders.Names() {
		for _, raw := range founders[name] {
			r.resolve(ctx, flag, name, raw)
		}
	}
}

func (r *report) desiredSize() {
	const flag = "cluster-size-file"
	listed, _ := clusterurl.ParseFounders(r.cfg.Cluster.InitialCluster) // Parse has checked it
	switch size, err := autocluster.ReadSize(r.cfg.Cluster.SizeFile, len(listed)); {
	case err != nil:
		r.add(Problem, flag, "until it is corrected, the membership does not change", "%v", err)
	case size > 0 && size%2 == 0:
		r.add(Warning, flag, "use an odd number of members", "%d members have the same fault tolerance as %d", size, size-1)
	default:
		r.add(OK, flag, "", "the desired size is %d of the %d members in --initial-cluster", size, len(listed))
	}
}

func sameURLs(list []string, urls []url.URL) bool {
	a, b := slices.Sorted(slices.Values(list)), slices.Sorted(slices.Values(config.Strings(urls)))
	return slices.Equal(a, b)
}

// resolve checks that a member's host name resolves.
func (r *report) resolve(ctx context.Context, flag, name, raw string) {
	u, err := url.Parse(clusterurl.Unbracket(raw))
	if err != nil || strings.HasPrefix(u.Scheme, "unix") || isAddress(u.Hostname()) {
		r.add(OK, flag, "", "%s is at %s", name, raw)
		return
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, u.Hostname())
	if err != nil {
		r.add(Warning, flag, "startup will wait for it, so check the hostname and DNS", "%s is at %s, which does not resolve: %v", name, raw, err)
		return
	}
	r.add(OK, flag, "", "%s is at %s, which resolves to %s", name, raw, strings.Join(addresses, ", "))
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// advertised warns about advertised URLs that other machines cannot reach.
func (r *report) advertised(flag string, urls []url.URL) {
	alone := strings.Count(r.cfg.Cluster.InitialCluster, "=") <= 1
	for _, u := range urls {
		ip, err := netip.ParseAddr(u.Hostname())
		switch {
		case err == nil && ip.IsUnspecified():
			r.add(Warning, flag, "advertise an address that other machines can reach", "%s is a wildcard address, which other machines cannot connect to", u.String())
		case !alone && (u.Hostname() == "localhost" || err == nil && ip.Unmap().IsLoopback()):
			r.add(Warning, flag, "advertise an address that other machines can reach", "%s is a loopback address, which other machines cannot reach", u.String())
		default:
			r.add(OK, flag, "", "%s", u.String())
		}
	}
}
