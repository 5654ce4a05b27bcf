package tcp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/clusterurl"
)

// lookupTimeout bounds all DNS lookups of one round.
const lookupTimeout = 10 * time.Second

// Discovery configures DNS SRV discovery of the members.
type Discovery struct {
	Domain string
	// Name, if set, is appended to the names of the services, so that a domain can have several clusters.
	Name string
	// Insecure also accepts members that DNS lists without TLS.
	Insecure bool
}

// endpoint is a host and port from a flag or from DNS. Several members may share its name.
type endpoint struct {
	host       string
	port       uint16
	serverName string // the name that its certificate must match
	// priority and weight follow RFC 2782: lower priorities come first, and equal priorities share connections by weight.
	priority, weight uint16
}

func (e endpoint) String() string { return net.JoinHostPort(e.host, strconv.Itoa(int(e.port))) }

// address is one resolved address of an endpoint.
type address struct {
	endpoint
	addr netip.AddrPort
}

// CheckEndpoint returns an error unless text is host:port with an optional scheme.
func CheckEndpoint(text string) error {
	_, err := parseEndpoint(text)
	return err
}

func parseEndpoint(text string) (endpoint, error) {
	hostPort := strings.TrimSpace(text)
	if _, rest, found := strings.Cut(hostPort, "://"); found {
		hostPort, _, _ = strings.Cut(rest, "/")
	}
	host, portText, err := net.SplitHostPort(hostPort)
	if err != nil {
		return endpoint{}, fmt.Errorf("endpoint %q: expected host:port: %w", text, err)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || port == 0 || host == "" {
		return endpoint{}, fmt.Errorf("endpoint %q: expected host:port, with a port from 1 to 65535", text)
	}
	return endpoint{host: host, port: uint16(port), serverName: host}, nil
}

// resolve returns the current addresses of all members. It only logs names that fail to resolve, since the others may suffice. It
// returns an error if it cannot get the list of members.
func (g *Gateway) resolve(ctx context.Context) ([]address, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	endpoints, err := g.endpoints(ctx)
	if err != nil {
		return nil, err
	}
	var found []address
	for _, e := range endpoints {
		addrs, err := g.o.Resolver.LookupNetIP(ctx, "ip", e.host)
		if err != nil {
			g.sampledLog.Warn("failed to resolve an endpoint", zap.Stringer("endpoint", e), zap.Error(err))
			found = append(found, g.pool.addresses(e)...) // its previous addresses may still be valid
			continue
		}
		for _, a := range addrs {
			found = append(found, address{e, netip.AddrPortFrom(a.Unmap(), e.port)})
		}
	}
	return found, nil
}

// endpoints returns the members that DNS lists, or the configured ones if it lists none.
func (g *Gateway) endpoints(ctx context.Context) ([]endpoint, error) {
	var all []endpoint
	var failed error
	if d := g.o.Discovery; d != nil {
		records, err := clusterurl.FindSRV(ctx, g.o.Resolver.LookupSRV, d.Domain, d.Name, d.Insecure)
		for _, r := range records {
			// Verify certificates against the domain: whoever controls DNS could list hosts with their own valid certificates.
			all = append(all, endpoint{r.Host, r.Port, d.Domain, r.Priority, r.Weight})
		}
		if len(all) > 0 {
			return all, nil
		}
		failed = err
	}
	for _, text := range g.o.Endpoints {
		e, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	if len(all) == 0 {
		return nil, errors.Join(errors.New("no endpoints found"), failed)
	}
	return all, nil
}
