package bootstrap

import (
	"context"
	"fmt"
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
	difference, _ := compareURLs(a, b, func(_, host string) ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		if addresses, err := lookup(ctx, host); err == nil {
			return addresses, nil
		}
		return nil, nil // the URL still matches its own text
	})
	return difference == nil
}

// resolver returns the addresses of the host of a URL.
type resolver func(url, host string) ([]string, error)

// compareURLs pairs the URLs of two lists, first as text and then by address. difference names a URL of each list that has no partner,
// or is nil if they match. err is the first error of resolve.
func compareURLs(a, b []string, resolve resolver) (difference, err error) {
	a, b = normalizeURLs(a), normalizeURLs(b)
	if slices.Equal(a, b) {
		return nil, nil
	}
	if len(a) != len(b) {
		return fmt.Errorf("len(%q) != len(%q)", a, b), nil
	}
	unpaired := make([][]string, len(b))
	for i, u := range b {
		if unpaired[i], err = resolvedForms(u, resolve); err != nil {
			return nil, err
		}
	}
	var differing []string
	for _, u := range a {
		own, err := resolvedForms(u, resolve)
		if err != nil && len(differing) == 0 { // after a difference, the other URLs only improve its message
			return nil, err
		}
		if i := slices.IndexFunc(unpaired, func(other []string) bool { return intersect(own, other) }); i >= 0 {
			unpaired = slices.Delete(unpaired, i, i+1)
		} else {
			differing = append(differing, u)
		}
	}
	if len(differing) > 0 {
		return fmt.Errorf("resolved urls: %q != %q", differing[0], unpaired[0][0]), nil
	}
	return nil, nil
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
func resolvedForms(raw string, resolve resolver) ([]string, error) {
	forms := []string{raw}
	u, err := url.Parse(clusterurl.Unbracket(raw))
	if err != nil || strings.HasPrefix(u.Scheme, "unix") {
		return forms, nil
	}
	addresses := []string{u.Hostname()}
	if _, err := netip.ParseAddr(u.Hostname()); err != nil {
		if addresses, err = resolve(raw, u.Hostname()); err != nil {
			return nil, err
		}
	}
	for _, text := range addresses {
		if address, err := netip.ParseAddr(text); err == nil {
			forms = append(forms, u.Scheme+" "+address.Unmap().String()+" "+u.Port()+" "+u.Path)
		}
	}
	return forms, nil
}
