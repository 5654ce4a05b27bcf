package replace

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/clusterurl"
)

// ParseURLs validates URLs that a new member will advertise.
func ParseURLs(urls []string) (valid []string, err error) {
	for _, text := range urls {
		u, err := clusterurl.Parse(text)
		if err != nil {
			return nil, err
		}
		if isUnspecified(u.Hostname()) && u.Port() != "" {
			return nil, fmt.Errorf("%s is a listen address; give one that other machines can reach", text)
		}
		valid = append(valid, u.String())
	}
	return valid, nil
}

// parse returns a zero URL for invalid text.
func parse(text string) url.URL {
	u, _ := clusterurl.Parse(text)
	return u
}

func isTLS(text string) bool { return parse(text).Scheme == "https" }

// Unprotected returns the first of urls that lacks TLS although the present URLs all have it, or "".
func Unprotected(urls, present []string) string {
	for _, u := range urls {
		precedent := func(p string) bool { // a local port is none for a public one
			return parse(p).Scheme == "http" && (!isLoopback(hostOf([]string{p})) || isLoopback(hostOf([]string{u})))
		}
		if parse(u).Scheme == "http" && slices.ContainsFunc(present, isTLS) && !slices.ContainsFunc(present, precedent) {
			return u
		}
	}
	return ""
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return clusterurl.Equal(parse(x), parse(y)) })
	})
}

func sameURLs(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(x string) bool { return !overlap([]string{x}, b) })
}

// at reports whether m has one of the peer URLs.
func at(m admin.Member, peerURLs []string) bool { return overlap(m.Listed.PeerURLs, peerURLs) }

// hostOf returns the host of the first URL.
func hostOf(urls []string) string {
	if len(urls) == 0 {
		return ""
	}
	u := parse(urls[0])
	return u.Hostname()
}

// withHost returns a URL with another host. A socket's URL stays.
func withHost(text, host string) string {
	u := parse(text)
	if u.Scheme != "http" && u.Scheme != "https" {
		return text
	}
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String()
}

func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// chooseClientURLs returns the client URLs of the new member. By default they are those of the old member, or else of another, at the
// host of the new peer URL.
func (r *replacer) chooseClientURLs() ([]string, error) {
	urls, host := r.ClientURLs, hostOf(r.PeerURLs)
	switch {
	case len(urls) > 0:
	case r.next != nil && r.next.Started():
		return r.next.Listed.ClientURLs, nil
	case len(r.OldClientURLs) > 0 && hostOf(r.OldPeerURLs) == host:
		urls = r.OldClientURLs
	case len(r.OldClientURLs) > 0:
		urls = relocate(r.OldClientURLs, host)
	default:
		models := r.members.Where(func(m admin.Member) bool { return len(m.Listed.ClientURLs) > 0 })
		if len(models) == 0 {
			return nil, errors.New("no member has published a client URL; give the new member's with --client-urls")
		}
		urls = relocate(models[0].Listed.ClientURLs, host)
	}
	for _, m := range r.members {
		if stays := r.healthy(m) || !r.leaves(m); stays && !at(m, r.PeerURLs) && overlap(m.Listed.ClientURLs, urls) {
			return nil, fmt.Errorf("%s is the client URL of %s; give the new member's with --client-urls", list(m.Listed.ClientURLs), m.Name())
		}
	}
	return urls, nil
}

// relocate moves client URLs to another host. It omits loopback URLs next to others, since they may have less protection.
func relocate(urls []string, host string) (moved []string) {
	if public := slices.DeleteFunc(slices.Clone(urls), func(u string) bool { return isLoopback(hostOf([]string{u})) }); len(public) > 0 {
		urls = public
	}
	for _, u := range urls {
		moved = append(moved, withHost(u, host))
	}
	slices.Sort(moved)
	return slices.Compact(moved)
}

// listenURLs returns where to listen for the advertised URLs. model is the same setting of another member. If that listens on all
// interfaces, so does the new member. It also gets the model's loopback listeners and sockets, unless both share a machine.
func listenURLs(advertised, model []string, sameMachine bool) (urls []string) {
	wildcard := ""
	for _, text := range model {
		if host := hostOf([]string{text}); host != "" && isUnspecified(host) {
			wildcard = host
		}
	}
	for _, text := range advertised {
		host := hostOf([]string{text})
		_, err := netip.ParseAddr(host)
		switch {
		case isLoopback(host):
		case wildcard != "":
			text = withHost(text, wildcard)
		case err != nil: // a member cannot listen on a DNS name
			text, wildcard = withHost(text, "0.0.0.0"), "0.0.0.0"
		}
		urls = append(urls, text)
	}
	for _, text := range model {
		u := parse(text)
		covered := slices.ContainsFunc(urls, func(own string) bool { return parse(own).Host == net.JoinHostPort(wildcard, u.Port()) })
		if !sameMachine && (isLoopback(u.Hostname()) && !covered || strings.HasPrefix(u.Scheme, "unix")) {
			urls = append(urls, text)
		}
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}
