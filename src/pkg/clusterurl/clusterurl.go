// Package clusterurl parses member URLs and the initial cluster list, and finds members in DNS.
package clusterurl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Parse parses one member URL. An http or https URL has host:port and no path. In a unix or unixs URL, host and path together
// name the socket. An IPv6 address may have a zone, introduced by % or %25.
func Parse(s string) (url.URL, error) {
	s = strings.TrimSpace(s)
	u, err := url.Parse(escapeZone(Unbracket(s)))
	if err != nil {
		return url.URL{}, withHint(err, s)
	}
	if Unbracket(s) != s { // member IDs derive from the text
		u.Host = strings.Replace(u.Host, u.Hostname(), "["+u.Hostname()+"]", 1)
	}
	switch u.Scheme {
	case "http", "https":
		if _, _, err := net.SplitHostPort(u.Host); err != nil {
			return url.URL{}, withHint(fmt.Errorf(`URL address does not have the form "host:port": %s`, s), s)
		}
		if u.Path != "" {
			return url.URL{}, fmt.Errorf("URL must not contain a path: %s", s)
		}
	case "unix", "unixs":
	default:
		return url.URL{}, fmt.Errorf("URL scheme must be http, https, unix, or unixs: %s", s)
	}
	return *u, nil
}

// Unbracket removes the brackets around a URL's IPv4 address. An etcd that was built with an older Go accepts and stores such URLs,
// but net/url now rejects them.
func Unbracket(s string) string {
	scheme, rest, _ := strings.Cut(s, "://[")
	host, rest, closed := strings.Cut(rest, "]")
	hostEnds := rest == "" || rest[0] == ':' || rest[0] == '/'
	if ip, err := netip.ParseAddr(host); err != nil || !ip.Is4() || !closed || !hostEnds || strings.Contains(scheme, "/") {
		return s
	}
	return scheme + "://" + host + rest
}

// escapeZone escapes the % before an IPv6 zone as %25. RFC 6874 requires that, but users often omit it.
func escapeZone(s string) string {
	begin, end := strings.Index(s, "://["), strings.IndexByte(s, ']')
	if begin < 0 || end < begin {
		return s
	}
	address, zone, ok := strings.Cut(s[begin:end], "%")
	if !ok || strings.HasPrefix(zone, "25") && len(zone) > 2 {
		return s
	}
	return s[:begin] + address + "%25" + zone + s[end:]
}

// withHint adds the correct form to a URL error, for common mistakes that the error does not explain.
func withHint(err error, s string) error {
	switch hint := hintForIPv6(s); {
	case hint != "":
		return fmt.Errorf("%w; %s", err, hint)
	case strings.Count(s, "://") > 1:
		return fmt.Errorf("%w; separate URLs with commas", err)
	case !strings.Contains(s, "://"):
		if scheme, rest, ok := strings.Cut(s, ":/"); ok {
			return fmt.Errorf("%w; put two slashes after the scheme: %s://%s", err, scheme, rest)
		}
		return fmt.Errorf("%w; the URL needs a scheme: https:// with TLS, otherwise http://", err)
	}
	return err
}

// hintForIPv6 returns a hint for a URL whose IPv6 address lacks brackets, and "" for any other URL.
func hintForIPv6(s string) string {
	scheme, host, _ := strings.Cut(s, "://")
	if last := strings.LastIndexByte(host, ':'); last > 0 && isIPv6(host[:last]) {
		return fmt.Sprintf("an IPv6 address needs brackets: %s://[%s]:%s", scheme, host[:last], host[last+1:])
	}
	if isIPv6(host) {
		return fmt.Sprintf("an IPv6 address needs brackets and a port: %s://[%s]:PORT", scheme, host)
	}
	return ""
}

func isIPv6(s string) bool {
	ip, err := netip.ParseAddr(s)
	return err == nil && ip.Is6()
}

// Equal reports whether two member URLs refer to the same address. Different spellings of an IPv6 address are equal. Host names
// are not resolved.
func Equal(a, b url.URL) bool {
	if a.Scheme != b.Scheme || a.Path != b.Path || a.Port() != b.Port() {
		return false
	}
	x, errX := netip.ParseAddr(a.Hostname())
	y, errY := netip.ParseAddr(b.Hostname())
	if errX == nil && errY == nil {
		return x.Unmap() == y.Unmap()
	}
	return strings.EqualFold(a.Host, b.Host)
}

// ParseList reads a list of member URLs and sorts it by text, the order in which ids are computed and lists compared.
func ParseList(list []string) ([]url.URL, error) {
	if len(list) == 0 {
		return nil, errors.New("no valid URLs given")
	}
	urls := make([]url.URL, 0, len(list))
	for _, s := range list {
		u, err := Parse(s)
		if err != nil {
			return nil, err
		}
		urls = append(urls, u)
	}
	slices.SortFunc(urls, func(a, b url.URL) int { return strings.Compare(a.String(), b.String()) })
	return urls, nil
}

// Founders is a parsed --initial-cluster: the peer URLs of each initial member, by name.
type Founders map[string][]string

// ParseFounders reads "a=http://h1:2380,a=http://h2:2380,b=http://h3:2380". The URLs of a name are sorted. An empty string is
// an empty cluster. Leading and trailing commas are ignored.
func ParseFounders(s string) (Founders, error) {
	c := Founders{}
	s = strings.Trim(s, ", \t\r\n")
	if s == "" {
		return c, nil
	}
	for part := range strings.SplitSeq(s, ",") {
		name, raw, _ := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		if name == "" {
			return nil, fmt.Errorf("empty member name in %q (expected name=URL)", part)
		}
		u, err := Parse(raw)
		if err != nil {
			return nil, fmt.Errorf("%w (member %q)", err, name)
		}
		c[name] = append(c[name], u.String())
	}
	for name, urls := range c {
		slices.Sort(urls)
		c[name] = slices.Compact(urls)
	}
	return c, nil
}

// String renders the cluster sorted by its "name=URL" pairs.
func (c Founders) String() string {
	var pairs []string
	for name, urls := range c {
		for _, u := range urls {
			pairs = append(pairs, name+"="+u)
		}
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}

// Names lists the members in alphabetical order.
func (c Founders) Names() []string {
	names := make([]string, 0, len(c))
	for name := range c {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// DuplicateURL tells whether two members claim the same peer URL.
func (c Founders) DuplicateURL() bool {
	seen := map[string]bool{}
	for _, urls := range c {
		for _, u := range urls {
			if seen[u] {
				return true
			}
			seen[u] = true
		}
	}
	return false
}
