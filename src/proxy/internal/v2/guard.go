package v2

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/server/port/webguard"
)

// guarded protects a handler from web pages of disallowed origins (etcd#9353).
//
// A cross-origin page cannot write, because browsers send its origin. To read, it must appear same-origin by pointing its own
// host name at this server (DNS rebinding). Host names must therefore be on the allowlist. IP addresses cannot be rebound, so
// they always pass.
func (s *Server) guarded(next http.Handler) (http.Handler, error) {
	byAddress, err := webguard.New(webguard.Options{Origins: s.Origins}, next)
	if err != nil {
		return nil, err
	}
	hosts := append([]string{"localhost"}, s.Hosts...)
	if own, err := os.Hostname(); err == nil {
		hosts = append(hosts, own)
	}
	for _, address := range s.Advertise {
		if u, err := url.Parse(clusterurl.Unbracket(address)); err == nil {
			hosts = append(hosts, u.Host)
		}
	}
	byName, err := webguard.New(webguard.Options{Origins: s.Origins, Hosts: hosts}, next)
	if err != nil {
		return nil, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isAddress(r.Host) {
			byAddress.ServeHTTP(w, r)
			return
		}
		byName.ServeHTTP(w, r)
	}), nil
}

// isAddress reports whether a Host header is an IP address or empty. Browsers never send an empty one.
func isAddress(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return host == "" || err == nil
}
