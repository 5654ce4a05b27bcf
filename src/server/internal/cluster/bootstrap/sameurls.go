package bootstrap

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/clusterurl"
)

// lookupTimeout bounds the lookup of each host name that SameURLs compares.
const lookupTimeout = 5 * time.Second

// SameURLs reports whether two lists of URLs currently point to the same endpoints. It ignores order and trailing slashes, and a
// host name matches any of its addresses. lookup works like net.Resolver.LookupHost and is called only if the URLs differ as text.
func SameURLs(ctx context.Context, lookup func(context.Context, string) ([]string, error), a, b []string) bool {
	a, b = normalizeURLs(a), normalizeURLs(b)
	if slices.Equal(a, b) {
		return true
	}
	if len(a) != len(b) {
		return false
	}
	left := make([][]string, len(b))
	for i, u := range b {
		left[i] = resolvedForms(ctx, lookup, u)
	}
	for _, u := range a {
		own := resolvedForms(ctx, lookup, u)
		i := slices.IndexFunc(left, func(other []string) bool { return intersect(own, other) })
		if i < 0 {
			return false
		}
		left = slices.Delete(left, i, i+1)
	}
	return true
}

// normalizeURLs returns the URLs sorted, with scheme and host in lower case and without a trailing slash.
func normalizeURLs(list []string) []string {
	plain := make([]string, len(list))
	for i, raw := range list {
		plain[i] = strings.TrimSuffix(raw, "/")
		if u, err := url.Parse(clusterurl.Unbracket(plain[i])); err == nil && !strings.HasPrefix(u.Scheme, "unix") {
			u.Host = strings.ToLower(u.Host)
			plain[i] = u.String()
		}
	}
	slices.Sort(plain)
	return plain
}

// resolvedForms returns the URL itself, plus one comparison key for each address of its host.
func resolvedForms(ctx context.Context, lookup func(context.Context, string) ([]string, error), raw string) []string {
	forms := []string{raw}
	u, err := url.Parse(clusterurl.Unbracket(raw))
	if err != nil || strings.HasPrefix(u.Scheme, "unix") {
		return forms
	}
	addresses := []string{u.Hostname()}
	if _, err := netip.ParseAddr(u.Hostname()); err != nil {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		if addresses, err = lookup(ctx, u.Hostname()); err != nil {
			return forms
		}
	}
	for _, text := range addresses {
		if address, err := netip.ParseAddr(text); err == nil {
			forms = append(forms, u.Scheme+" "+address.Unmap().String()+" "+u.Port()+" "+u.Path)
		}
	}
	return forms
}
