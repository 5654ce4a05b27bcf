package peerhttp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/storage/state/membership"
)

const (
	// privatePrefix starts the routes that etcd lacks.
	privatePrefix = "/quoin/"
	// maxJSONBytes bounds a response. It is enough for thousands of members.
	maxJSONBytes = 4 << 20
	// maxReasonBytes bounds the text of a rejection.
	maxReasonBytes = 1 << 10
)

var (
	// ErrStarting means that the member is opening or repairing its data.
	ErrStarting = errors.New(StartingText)
	// ErrUnsupported means that the member is running, but that a route does not lead to it. The error is an *Unsupported.
	ErrUnsupported = errors.New("it runs etcd or an older quoin, or a proxy blocks the paths below " + privatePrefix)
)

// Unsupported is ErrUnsupported, with the response that proved that the member is running.
type Unsupported struct{ Roster }

func (*Unsupported) Error() string { return ErrUnsupported.Error() }
func (*Unsupported) Unwrap() error { return ErrUnsupported }

// Rejection is an error response of the member itself.
type Rejection struct {
	Code int
	Text string
}

func (r *Rejection) Error() string { return r.Text }

// Code returns the status with which the member itself rejected a request, or 0.
func Code(err error) int {
	if rejected, ok := errors.AsType[*Rejection](err); ok {
		return rejected.Code
	}
	return 0
}

// unhandled is the status of a response that no handler of the route has written, but a proxy or a server without that route.
type unhandled int

func (u unhandled) Error() string {
	return fmt.Sprintf("status %d %s", int(u), http.StatusText(int(u)))
}

func (u unhandled) temporary() bool {
	return u == http.StatusRequestTimeout || u == http.StatusTooManyRequests || u == http.StatusGatewayTimeout
}

// Client calls other members.
type Client struct {
	HTTP *http.Client
	// From is this member's ID. With 0 the requests do not name their sender.
	From uint64
}

// Request is a call of a route at a peer URL. Method defaults to GET.
type Request struct {
	Method, URL, Path string
	Header            http.Header
	Body              []byte
}

// send returns any response.
func (c Client) send(ctx context.Context, r Request) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, strings.TrimSuffix(clusterurl.Unbracket(r.URL), "/")+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	maps.Copy(request.Header, r.Header)
	if c.From != 0 {
		request.Header.Set("X-Server-From", membership.FormatID(c.From))
	}
	return c.HTTP.Do(request)
}

// try returns a successful response of the member. Members of all releases send no HTML, and reject through http.Error.
func (c Client) try(ctx context.Context, r Request) (*http.Response, error) {
	response, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	code, html := response.StatusCode, strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
	if code == http.StatusOK && !html {
		return response, nil
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxReasonBytes))
	switch text := string(bytes.TrimSpace(body)); {
	case text == StartingText:
		return nil, ErrStarting
	case html, response.Header.Get("X-Content-Type-Options") == "", code >= http.StatusUnauthorized && code <= http.StatusMethodNotAllowed:
		return nil, unhandled(code)
	default:
		return nil, &Rejection{code, cmp.Or(text, response.Status)}
	}
}

// Open returns a successful response, whose body the caller must close. ErrStarting, ErrUnsupported and a *Rejection come from the
// member. Any other error, such as a proxy's response in its place, says nothing about it.
func (c Client) Open(ctx context.Context, r Request) (*http.Response, error) {
	response, err := c.try(ctx, r)
	status, ok := errors.AsType[unhandled](err)
	if !ok || status.temporary() || !strings.HasPrefix(r.Path, privatePrefix) {
		return response, err
	}
	roster, err := c.Members(ctx, r.URL)
	if err != nil {
		return nil, err
	}
	if roster.Process != "" { // it is quoin, and may have come up between the two requests
		if response, err = c.try(ctx, r); !errors.Is(err, status) {
			return response, err
		}
	}
	return nil, &Unsupported{roster}
}

// JSON is like Open, and decodes the response.
func (c Client) JSON(ctx context.Context, r Request, into any) error {
	response, err := c.Open(ctx, r)
	if err != nil {
		return err
	}
	return decode(response, into)
}

func decode(response *http.Response, into any) error {
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxJSONBytes))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("cannot decode the response: %w", err)
	}
	return nil
}

// AnyURL calls ask with all peer URLs of a member at once, so that one that hangs, for example in DNS, cannot use up the time of the
// others. It returns the first success, or all errors.
func AnyURL[T any](ctx context.Context, urls []string, ask func(ctx context.Context, url string) (T, error)) (first T, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asking sync.WaitGroup
	var won sync.Once
	failures := make([]error, len(urls))
	for i, url := range urls {
		asking.Go(func() {
			var response T
			if response, failures[i] = ask(ctx, url); failures[i] == nil {
				won.Do(func() { first = response })
				cancel()
			}
		})
	}
	if asking.Wait(); slices.Contains(failures, nil) {
		return first, nil
	}
	return first, cmp.Or(errors.Join(failures...), errors.New("the member has no peer URL"))
}

// Roster is what every running member, quoin or etcd, says about its cluster.
type Roster struct {
	ClusterID uint64
	Members   []membership.Member
	// Process is the value of membership.ProcessHeader. It is empty for a member that does not serve LineagePath.
	Process string
}

// Members returns the roster of the member at a peer URL.
func (c Client) Members(ctx context.Context, url string) (r Roster, err error) {
	response, err := c.try(ctx, Request{URL: url, Path: "/members", Header: http.Header{membership.ProcessHeader: {"?"}}})
	if err != nil {
		return r, err
	}
	r.Process = response.Header.Get(membership.ProcessHeader)
	r.ClusterID, err = membership.ParseID(response.Header.Get(membership.ClusterIDHeader))
	return r, errors.Join(err, decode(response, &r.Members))
}
