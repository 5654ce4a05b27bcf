// Package legacy is a client for the HTTP API of etcd 2, with the names of go.etcd.io/etcd/client/v2. quoin-proxy v2 start serves that API.
//
// To migrate, change the import to client "quoin.dev/client/legacy". The package omits DNS discovery and the functions that print
// requests as commands.
//
// Deprecated: this package only keeps old programs working. Use quoin.dev/client.
package legacy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/api/version"
	"quoin.dev/pkg/clusterurl"
)

// CancelableTransport sends requests. *http.Transport is one.
type CancelableTransport interface {
	http.RoundTripper
	CancelRequest(req *http.Request)
}

// DefaultTransport is used where a Config has none.
var DefaultTransport CancelableTransport = &http.Transport{
	Proxy:               http.ProxyFromEnvironment,
	DialContext:         (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext,
	TLSHandshakeTimeout: 10 * time.Second,
}

// DefaultRequestTimeout is a timeout that programs may give to a request. The client does not use it.
var DefaultRequestTimeout = 5 * time.Second

// CheckRedirectFunc decides whether to follow a redirect after via requests. It returns nil to follow it.
type CheckRedirectFunc func(via int) error

// DefaultCheckRedirect follows 10 redirects.
var DefaultCheckRedirect CheckRedirectFunc = func(via int) error {
	if via > 10 {
		return ErrTooManyRedirects
	}
	return nil
}

// EndpointSelectionMode says which endpoint is tried first.
type EndpointSelectionMode int

const (
	// EndpointSelectionRandom starts with a random endpoint.
	EndpointSelectionRandom EndpointSelectionMode = iota
	// EndpointSelectionPrioritizeLeader starts with the leader as of the last Sync.
	EndpointSelectionPrioritizeLeader
)

// Config says how a Client reaches the servers. Only Endpoints is required.
type Config struct {
	// Endpoints are server URLs, such as http://10.0.0.1:2379. The client skips those that do not respond.
	Endpoints []string
	// Transport sends the requests. nil = DefaultTransport.
	Transport CancelableTransport
	// CheckRedirect decides about redirects. nil = DefaultCheckRedirect.
	CheckRedirect CheckRedirectFunc
	// Username and Password are sent with every request.
	Username, Password string
	// HeaderTimeoutPerRequest bounds the wait for response headers, except for watches. 0 = no timeout.
	HeaderTimeoutPerRequest time.Duration
	// SelectionMode says which endpoint is tried first.
	SelectionMode EndpointSelectionMode
}

// Client sends requests to one of several servers. It may be used by many goroutines.
type Client interface {
	// Sync replaces the endpoints by those that the servers advertise.
	Sync(context.Context) error
	// AutoSync calls Sync immediately and then at each interval. It returns the error when Sync fails or the context is done.
	AutoSync(context.Context, time.Duration) error
	// Endpoints returns the endpoints that are in use.
	Endpoints() []string
	// SetEndpoints replaces the endpoints. It fails if the list is empty or contains an invalid URL.
	SetEndpoints(eps []string) error
	// GetVersion returns the version of the server and of its cluster.
	GetVersion(ctx context.Context) (*version.Versions, error)

	send(ctx context.Context, r request) (*http.Response, []byte, error)
}

type client struct {
	config Config
	http   *http.Client

	mu        sync.Mutex // guards endpoints; the endpoint that responded last comes first
	endpoints []url.URL
}

// New returns a client. It does not connect yet.
func New(cfg Config) (Client, error) {
	if cfg.Transport == nil {
		cfg.Transport = DefaultTransport
	}
	if cfg.CheckRedirect == nil {
		cfg.CheckRedirect = DefaultCheckRedirect
	}
	c := &client{config: cfg, http: &http.Client{
		Transport:     cfg.Transport,
		CheckRedirect: func(_ *http.Request, via []*http.Request) error { return cfg.CheckRedirect(len(via)) },
	}}
	return c, c.SetEndpoints(cfg.Endpoints)
}

func (c *client) SetEndpoints(eps []string) error {
	if len(eps) == 0 {
		return ErrNoEndpoints
	}
	var all []url.URL
	for _, ep := range eps {
		u, err := url.Parse(clusterurl.Unbracket(ep))
		if err != nil {
			return err
		}
		all = append(all, *u)
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endpoints = all
	return nil
}

func (c *client) Endpoints() []string {
	var all []string
	for _, u := range c.current() {
		all = append(all, u.String())
	}
	return all
}

func (c *client) current() []url.URL {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.endpoints)
}

// preferEndpoint makes later requests try u first.
func (c *client) preferEndpoint(u url.URL) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.endpoints, u); i > 0 {
		c.endpoints[0], c.endpoints[i] = c.endpoints[i], c.endpoints[0]
	}
}

func (c *client) Sync(ctx context.Context) error {
	api := NewMembersAPI(c)
	members, err := api.List(ctx)
	if err != nil {
		return err
	}
	var all []string
	for _, m := range members {
		all = append(all, m.ClientURLs...)
	}
	slices.Sort(all)
	if all = slices.Compact(all); !slices.Equal(all, slices.Sorted(slices.Values(c.Endpoints()))) {
		if err := c.SetEndpoints(all); err != nil {
			return err
		}
	}
	if c.config.SelectionMode != EndpointSelectionPrioritizeLeader {
		return nil
	}
	leader, err := api.Leader(ctx)
	if err != nil {
		return err
	}
	for _, ep := range leader.ClientURLs {
		if u, err := url.Parse(clusterurl.Unbracket(ep)); err == nil {
			c.preferEndpoint(*u)
			return nil
		}
	}
	return ErrNoLeaderEndpoint
}

func (c *client) AutoSync(ctx context.Context, interval time.Duration) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		if err := c.Sync(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

// Errors of a client.
var (
	ErrNoEndpoints        = errors.New("client: no endpoints available")
	ErrTooManyRedirects   = errors.New("client: too many redirects")
	ErrClusterUnavailable = errors.New("client: etcd cluster is unavailable or misconfigured")
	ErrNoLeaderEndpoint   = errors.New("client: no leader endpoint available")
	ErrInvalidJSON        = errors.New("client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint")
	ErrEmptyBody          = errors.New("client: response body is empty")
)

// ClusterError means that no endpoint responded.
type ClusterError struct {
	Errors []error // one for each endpoint that was tried
}

// Error implements error.
func (ce *ClusterError) Error() string {
	return ErrClusterUnavailable.Error() + "; " + strings.ReplaceAll(strings.TrimSpace(ce.Detail()), "\n", "; ")
}

// Detail returns a line for each error.
func (ce *ClusterError) Detail() string {
	var b strings.Builder
	for i, err := range ce.Errors {
		fmt.Fprintf(&b, "error #%d: %s\n", i, err)
	}
	return b.String()
}

// Unwrap returns the errors, and ErrClusterUnavailable.
func (ce *ClusterError) Unwrap() []error { return append([]error{ErrClusterUnavailable}, ce.Errors...) }
