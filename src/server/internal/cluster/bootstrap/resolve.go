package bootstrap

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"quoin.dev/pkg/sleep"
)

// sameURLs compares two lists of URLs, first as text and then by resolved address, since one side may use a host name and the
// other an IP address. difference is nil if the lists match. err is set if a name cannot be resolved.
func (o Options) sameURLs(ctx context.Context, a, b []string) (difference, err error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	return compareURLs(a, b, func(url, host string) ([]string, error) { return o.resolve(ctx, url, host) })
}

func sameText(a, b []string) bool { return slices.Equal(normalizeURLs(a), normalizeURLs(b)) }

func intersect(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

// resolve returns the addresses of a URL's host. As in etcd, localhost matches only itself.
func (o Options) resolve(ctx context.Context, url, host string) ([]string, error) {
	if host == "localhost" {
		return nil, nil
	}
	for {
		addresses, err := o.LookupHost(ctx, host)
		if err == nil && len(addresses) > 0 {
			return addresses, nil
		}
		// In a new deployment, DNS records may appear shortly after the members start.
		o.log("failed to resolve a peer URL; retrying", url, err)
		if sleep.For(ctx, cmp.Or(o.RetryPause, time.Second)) != nil {
			return nil, fmt.Errorf("failed to resolve %s within %s: %v", url, resolveTimeout, err)
		}
	}
}
