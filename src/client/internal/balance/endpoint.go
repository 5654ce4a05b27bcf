package balance

import (
	"errors"
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"
	"unicode"
)

// This file parses member addresses.

// Security says whether an endpoint uses TLS.
type Security int

// The scheme of an endpoint decides about TLS; without one, the configuration of the client does.
const (
	AsConfigured Security = iota // host:port, unix:path
	Plain                        // http://
	TLS                          // https://, unixs:
)

// Endpoint is a parsed endpoint. Equivalent endpoints compare equal.
type Endpoint struct {
	// Network is "tcp" or "unix".
	Network string
	// Address is host:port, or the path of a socket.
	Address string
	// Authority is the :authority header of requests: host:port, or the name of the socket without its directory.
	Authority string
	// ServerName is the host that the member's certificate must match, unless the TLS config overrides it.
	ServerName string
	Security   Security
}

// String returns the endpoint as a URL, without credentials.
func (e Endpoint) String() string {
	switch {
	case e.Network == "unix" && e.Security == TLS:
		return "unixs://" + e.Address
	case e.Network == "unix":
		return "unix://" + e.Address
	case e.Security == TLS:
		return "https://" + e.Address
	case e.Security == Plain:
		return "http://" + e.Address
	}
	return e.Address
}

// dialTarget is the form in which gRPC carries the endpoint to the dialer: host:port, or unix:path.
func (e Endpoint) dialTarget() string {
	if e.Network == "unix" {
		return "unix:" + e.Address
	}
	return e.Address
}

// CheckPort returns an error for an endpoint that net.Dial cannot connect to, since it has no port.
func (e Endpoint) CheckPort() error {
	if e.Network == "unix" {
		return nil
	}
	if _, port, err := net.SplitHostPort(e.Address); err != nil || port == "" {
		return fmt.Errorf("endpoint %q: the port is missing, usually 2379", e.String())
	}
	return nil
}

// ParseEndpoint parses host:port, http://host:port, https://host:port, unix:path, unix://path and the same with unixs. It ignores
// surrounding whitespace, the case of the scheme and the path of a URL. Use CheckPort to detect a missing port.
func ParseEndpoint(text string) (Endpoint, error) {
	trimmed := strings.TrimSpace(text)
	scheme, rest, found := strings.Cut(trimmed, ":")
	scheme = strings.ToLower(scheme)
	var e Endpoint
	var err error
	switch {
	case found && (scheme == "unix" || scheme == "unixs"):
		e, err = parseSocket(strings.TrimPrefix(rest, "//"))
		if scheme == "unixs" {
			e.Security = TLS
		}
	case found && strings.HasPrefix(rest, "//"):
		e, err = parseURL(scheme, rest[len("//"):])
	case found && (scheme == "http" || scheme == "https") && !isPort(rest):
		err = fmt.Errorf("want %s://host:port", scheme)
	default:
		e, err = parseTCP(strings.TrimRight(trimmed, "/"))
	}
	if err != nil {
		return Endpoint{}, fmt.Errorf("endpoint %q: %w", withoutCredentials(text), err)
	}
	return e, nil
}

func parseSocket(file string) (Endpoint, error) {
	file = strings.TrimRightFunc(file, func(r rune) bool { return r == '/' || unicode.IsSpace(r) })
	if file == "" {
		return Endpoint{}, errors.New("the socket path is missing")
	}
	authority := path.Base(file)
	if strings.ContainsFunc(authority, notInAuthority) {
		authority = "localhost" // servers reject requests with an invalid authority
	}
	return Endpoint{Network: "unix", Address: file, Authority: authority, ServerName: "localhost"}, nil
}

func parseURL(scheme, rest string) (Endpoint, error) {
	security := map[string]Security{"http": Plain, "https": TLS}[scheme]
	if security == AsConfigured {
		return Endpoint{}, errors.New("unknown scheme, want http, https, unix or unixs")
	}
	if strings.Contains(rest, "://") {
		return Endpoint{}, errMultipleEndpoints
	}
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		rest = rest[:end]
	}
	e, err := parseTCP(rest[strings.LastIndexByte(rest, '@')+1:])
	if _, port, noPort := net.SplitHostPort(e.Address); err == nil && noPort == nil && port != "" && !isPort(port) {
		return Endpoint{}, errors.New("the port is not a valid number")
	}
	e.Security = security
	return e, err
}

var errMultipleEndpoints = errors.New("want a single endpoint, not a list")

// parseTCP parses host:port, :port or a bare host.
func parseTCP(address string) (Endpoint, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = address, ""
		if inner, ok := strings.CutPrefix(address, "["); ok && strings.HasSuffix(inner, "]") {
			host = strings.TrimSuffix(inner, "]")
		}
	}
	if host == "" && isPort(port) { // this machine, as for net.Dial
		return Endpoint{Network: "tcp", Address: ":" + port, Authority: "localhost:" + port, ServerName: "localhost"}, nil
	}
	host, zone, zoned := strings.Cut(host, "%")
	switch {
	case host == "":
		return Endpoint{}, errors.New("want host:port or a URL: the host is missing")
	case strings.Contains(address, ",") || strings.Contains(address, ";"):
		return Endpoint{}, errMultipleEndpoints
	case strings.ContainsFunc(address, notInAuthority):
		at := strings.IndexFunc(address, notInAuthority)
		return Endpoint{}, fmt.Errorf("want host:port or a URL: invalid character %q", []rune(address[at:])[0])
	case strings.Contains(host, ":") && net.ParseIP(host) == nil:
		return Endpoint{}, errors.New("want host:port or a URL: too many colons")
	case strings.Contains(host, ":") && err != nil && !strings.HasPrefix(address, "["):
		return Endpoint{}, fmt.Errorf("an IPv6 address needs brackets and a port, as in [%s]:2379", host)
	}
	if n, err := strconv.Atoi(port); err == nil && !isPort(port) {
		return Endpoint{}, fmt.Errorf("port %d is out of range", n)
	}
	e := Endpoint{Network: "tcp", Address: address, ServerName: host}
	if zoned {
		e.Address = "[" + host + "%" + decodeZone(zone) + "]"
		if port != "" {
			e.Address += ":" + port
		}
	}
	e.Authority = e.Address
	return e, nil
}

// decodeZone decodes the zone of an IPv6 address, which follows %25 in a URL (RFC 6874) and a plain % elsewhere.
func decodeZone(zone string) string {
	for strings.HasPrefix(zone, "25") && len(zone) > len("25") { // repeats if the address was escaped twice
		zone = zone[len("25"):]
	}
	return zone
}

func isPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0
}

// notInAuthority reports whether r is invalid in a host, port or IPv6 address (RFC 3986, section 3.2.2).
func notInAuthority(r rune) bool {
	return r <= ' ' || r > '~' || strings.ContainsRune(`"/\<>@^{|}`+"`#?", r)
}

// withoutCredentials removes the userinfo from a URL.
func withoutCredentials(text string) string {
	scheme, rest, found := strings.Cut(text, "//")
	if at := strings.LastIndexByte(rest, '@'); found && at >= 0 {
		return scheme + "//" + rest[at+1:]
	}
	return text
}
