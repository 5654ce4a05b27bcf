package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/pkg/clusterurl"
)

// DiscoverSRV discovers members through DNS SRV records.
type DiscoverSRV struct {
	Domain string
	// Name, if set, is appended to the names of the services, so that a domain can have several clusters.
	Name     string
	Resolver Resolver
	Logger   *zap.Logger // may be nil
}

// services are the SRV service names for peers with and without TLS.
var services = []struct{ name, scheme string }{{"etcd-server-ssl", "https"}, {"etcd-server", "http"}}

// Founders returns the members that DNS lists, in --initial-cluster format. This member is recognized by its address and keeps its
// name. The others are numbered, since DNS has no member names and IDs depend only on the URLs.
//
// Founders includes a record even if its host does not resolve yet. etcd drops it, and so forms a cluster from only the hosts that
// resolve at that moment.
func (s DiscoverSRV) Founders(ctx context.Context, self Self) (string, error) {
	var founders []string
	var failed []error
	own, others := false, 0
	for _, service := range services {
		name := service.name
		if s.Name != "" {
			name += "-" + s.Name
		}
		limited, cancel := context.WithTimeout(ctx, srvLookupTimeout)
		_, records, err := s.Resolver.LookupSRV(limited, name, "tcp", s.Domain)
		cancel()
		if err != nil {
			failed = append(failed, fmt.Errorf("error querying DNS SRV records for _%s %w", name, err))
			continue
		}
		for _, r := range records {
			host := strings.TrimSuffix(r.Target, ".")
			if host == "" { // RFC 2782: the service is explicitly unavailable
				failed = append(failed, fmt.Errorf("the DNS SRV records for _%s._tcp.%s mark the service as unavailable", name, s.Domain))
				continue
			}
			member := strconv.Itoa(others)
			found := service.scheme + "://" + net.JoinHostPort(host, strconv.Itoa(int(r.Port)))
			if s.isSelf(ctx, found, self.PeerURLs) {
				member, own = self.Name, true
			} else {
				others++
			}
			founders = append(founders, member+"="+found)
		}
	}
	if len(founders) == 0 {
		return "", errors.Join(failed...)
	}
	// Most clusters publish only one of the two services, so a missing one is not an error.
	for _, err := range failed {
		logger(s.Logger).Warn("failed to resolve during SRV discovery", zap.Error(err))
	}
	if !own {
		return "", fmt.Errorf("cannot find local etcd member %q in SRV records: %s lists %s, "+
			"and none of these matches --initial-advertise-peer-urls=%s; the scheme and the port must match too",
			self.Name, s.Domain, strings.Join(founders, ","),
			strings.Join(self.PeerURLs, ","))
	}
	logger(s.Logger).Info("got bootstrap from DNS", zap.Strings("founders", founders))
	return strings.Join(founders, ","), nil
}

// isSelf reports whether a URL from DNS matches one of this member's, by text or by address.
func (s DiscoverSRV) isSelf(ctx context.Context, listed string, own []string) bool {
	candidate, err := clusterurl.Parse(listed)
	if err != nil {
		return false
	}
	for _, text := range own {
		u, err := clusterurl.Parse(text)
		if err == nil && u.Scheme == candidate.Scheme && u.Port() == candidate.Port() && s.sameHost(ctx, candidate, u) {
			return true
		}
	}
	return false
}

func (s DiscoverSRV) sameHost(ctx context.Context, a, b url.URL) bool {
	if strings.EqualFold(a.Hostname(), b.Hostname()) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, srvLookupTimeout)
	defer cancel()
	of, err := s.Resolver.LookupHost(ctx, a.Hostname())
	if err != nil {
		return false
	}
	with, err := s.Resolver.LookupHost(ctx, b.Hostname())
	return err == nil && slices.ContainsFunc(of, func(address string) bool { return slices.Contains(with, address) })
}
