package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"quoin.dev/quoin/internal/launch"
)

// Loopback is where the lab listens by default.
const Loopback = "127.0.0.1"

// addresses say how clients reach one cluster.
type addresses struct {
	listen    netip.Addr
	advertise string
	tls       bool // on the members' ports
	// ports has a port of each member for each instance, and then, if needed, for all other clients.
	ports [][]int
}

func (a addresses) local(port int) string {
	return net.JoinHostPort(a.listen.String(), strconv.Itoa(port))
}

func (a addresses) controlURL(port int) string {
	return "http://" + net.JoinHostPort(a.advertise, strconv.Itoa(port))
}

// url returns the client URL of a member.
func (a addresses) url(port int) string {
	if a.tls {
		return "https://" + net.JoinHostPort(a.advertise, strconv.Itoa(port))
	}
	return a.controlURL(port)
}

func (a addresses) endpoints(client int) string {
	var urls []string
	for _, port := range a.ports[client] {
		urls = append(urls, a.url(port))
	}
	return strings.Join(urls, ",")
}

// reserveAddresses checks the options, and reserves the client ports until ctx is done: the given ones first, then free ones.
func reserveAddresses(ctx context.Context, o Options) (addresses, error) {
	ip, err := netip.ParseAddr(cmp.Or(o.Listen, Loopback))
	a := addresses{listen: ip, advertise: cmp.Or(o.Advertise, ip.String()), tls: o.TLS != ""}
	switch {
	case err != nil:
		return a, fmt.Errorf("--listen takes an IP address without a port, not %q; use --port for the port", o.Listen)
	case ip.IsUnspecified() && o.Advertise == "":
		return a, fmt.Errorf("--listen %s needs --advertise with the host that clients connect to", ip)
	case net.ParseIP(a.advertise) == nil && strings.ContainsAny(a.advertise, ":/, "):
		return a, fmt.Errorf("--advertise takes a host name or an IP address, not %q", a.advertise)
	case len(o.Ports) > clusterSize:
		return a, fmt.Errorf("--port takes at most %d ports, one for each member", clusterSize)
	}
	probe, err := net.Listen("tcp", a.local(0))
	if err != nil {
		return a, fmt.Errorf("%w; --listen takes an address of this machine", err)
	}
	probe.Close()
	for _, port := range o.Ports {
		if err := a.reserve(ctx, port); err != nil {
			return a, err
		}
	}
	clients := o.Instances
	if o.Instances > 1 || o.Check != "" {
		clients++
	}
	ports := slices.Clone(o.Ports)
	for len(ports) < clients*clusterSize {
		address, err := launch.AddressOn(ctx, ip.String())
		if err != nil {
			return a, err
		}
		ports = append(ports, int(netip.MustParseAddrPort(address).Port()))
	}
	a.ports = slices.Collect(slices.Chunk(ports, clusterSize))
	return a, nil
}

func (a addresses) reserve(ctx context.Context, port int) error {
	if port < 1 || port > 65535 {
		return fmt.Errorf("--port %d is not between 1 and 65535", port)
	}
	err := launch.Reserve(ctx, a.local(port))
	// A client of "localhost" would reach a server that listens only on IPv6.
	if a.listen.String() == Loopback {
		if err6 := launch.Reserve(ctx, fmt.Sprint("[::1]:", port)); errors.Is(err6, syscall.EADDRINUSE) {
			err = err6
		}
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("port %d is already in use: stop the process that uses it, or choose another --port", port)
	} else if err != nil {
		return fmt.Errorf("cannot use port %d: %w; choose another --port", port, err)
	}
	return nil
}
