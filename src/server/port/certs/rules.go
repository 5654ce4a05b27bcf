package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"quoin.dev/server/config"
)

// namesAllowed returns a check that accepts a verified certificate with one of the allowed names. If both lists are set, the
// certificate must satisfy both. If neither is set, the check accepts everything.
func namesAllowed(f config.TLSFiles) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if len(f.AllowedCNs) == 0 && len(f.AllowedHostnames) == 0 {
			return nil
		}
		if len(state.VerifiedChains) == 0 {
			return errors.New("the certificate is not verified, so its CN and SANs cannot be trusted")
		}
		return CheckNames(f, state.VerifiedChains[0][0])
	}
}

// CheckNames returns why a port with the allowed names of f would refuse a certificate, or nil.
func CheckNames(f config.TLSFiles, leaf *x509.Certificate) error {
	// An empty common name is never allowed, even if the list has an empty item.
	if cn := leaf.Subject.CommonName; len(f.AllowedCNs) > 0 && (cn == "" || !slices.Contains(f.AllowedCNs, cn)) {
		return fmt.Errorf("CN %q is not one of the allowed CNs %q", cn, f.AllowedCNs)
	}
	carries := func(name string) bool { return leaf.VerifyHostname(name) == nil }
	if len(f.AllowedHostnames) > 0 && !slices.ContainsFunc(f.AllowedHostnames, carries) {
		return fmt.Errorf("the certificate is not valid for any of the allowed host names %q", f.AllowedHostnames)
	}
	return nil
}

// resolver is the part of *net.Resolver that addressCheck uses.
type resolver interface {
	LookupHost(ctx context.Context, host string) (addresses []string, err error)
	LookupAddr(ctx context.Context, address string) (names []string, err error)
}

// addressCheck checks the SANs of a peer certificate against the remote address, so that a stolen certificate is useless on
// another machine.
type addressCheck struct{ resolver resolver }

// verify accepts a certificate that has no IP or DNS SANs, lists the remote IP, has a DNS name that resolves to that IP, or has a
// DNS name or wildcard that matches a reverse lookup of that IP.
func (c addressCheck) verify(ctx context.Context, from net.Addr, state tls.ConnectionState) error {
	leaf := state.PeerCertificates[0]
	tcp, ok := from.(*net.TCPAddr)
	if !ok || len(leaf.IPAddresses) == 0 && len(leaf.DNSNames) == 0 {
		return nil // a Unix socket is local
	}
	ip := tcp.IP.String()
	wrongAddress := leaf.VerifyHostname(ip)
	if wrongAddress == nil {
		return nil
	}
	if len(leaf.DNSNames) == 0 {
		return wrongAddress
	}
	return c.search(ctx, leaf.DNSNames, tcp.IP)
}

// search runs the reverse and forward lookups concurrently. Often only one of them is set up, and the other may take longer to
// fail than the handshake allows.
func (c addressCheck) search(ctx context.Context, certified []string, ip net.IP) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	questions := []func(context.Context, []string, net.IP) error{c.reverseLookup, c.forwardLookup}
	answers := make(chan error, len(questions))
	for _, ask := range questions {
		go func() { answers <- ask(ctx, certified, ip) }()
	}
	var reasons []string
	for range questions {
		err := <-answers
		if err == nil {
			return nil
		}
		reasons = append(reasons, err.Error())
	}
	slices.Sort(reasons)
	return fmt.Errorf("tls: %q does not match any of DNSNames %q (%s)", ip, certified, strings.Join(reasons, ", "))
}

// reverseLookup succeeds if a host name of ip matches one of the certified names or wildcards.
func (c addressCheck) reverseLookup(ctx context.Context, certified []string, ip net.IP) error {
	hosts, err := c.resolver.LookupAddr(ctx, ip.String())
	if slices.ContainsFunc(hosts, func(host string) bool { return matchesHost(certified, host) }) {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("reverse lookup returned %q", hosts))
}

// forwardLookup succeeds if one of the certified names resolves to ip.
func (c addressCheck) forwardLookup(ctx context.Context, certified []string, ip net.IP) error {
	var failed error
	for _, name := range certified {
		if strings.Contains(name, "*") {
			continue
		}
		addresses, err := c.resolver.LookupHost(ctx, name)
		if slices.ContainsFunc(addresses, func(a string) bool { return net.ParseIP(a).Equal(ip) }) {
			return nil
		}
		if failed != nil && err != nil {
			err = fmt.Errorf("%w, %w", failed, err)
		}
		failed = cmp.Or(err, failed)
	}
	return cmp.Or(failed, errors.New("none of the names resolves to this address"))
}

// matchesHost reports whether one of the names or wildcards matches host. As in etcd, and unlike in server verification,
// *.example.org matches any number of labels.
func matchesHost(names []string, host string) bool {
	plain := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
	host = plain(host)
	return slices.ContainsFunc(names, func(name string) bool {
		domain, wildcard := strings.CutPrefix(plain(name), "*.")
		return domain != "" && (!wildcard && domain == host || wildcard && strings.HasSuffix(host, "."+domain))
	})
}
