package peer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// client sends requests to other members. Streams use separate connections with a deadline per read, which the link heartbeats
// satisfy. Other connections have only write deadlines, since a response may wait for raft or for a disk.
//
// Each snapshot uses a new connection. A pooled connection may lead to a process that has exited, and a proxy or firewall need
// not report that. It would discard the whole database while the receiver, a new process at the same address, waits for it.
type client struct {
	*identity
	streams   *RoundTripper
	posts     *RoundTripper
	snapshots *RoundTripper
}

func newClient(id *identity, c Config) *client {
	patient := c
	patient.WriteTimeout = max(c.WriteTimeout, snapshotReplyTimeout) // the receiver's disk may pause; see watchTransfer
	snapshots := newRoundTripper(patient, 0)
	snapshots.tcp.DisableKeepAlives, snapshots.unix.DisableKeepAlives = true, true
	return &client{
		identity:  id,
		streams:   newRoundTripper(c, c.ReadTimeout),
		posts:     newRoundTripper(c, 0),
		snapshots: snapshots,
	}
}

// request builds a request with the identity headers for the member at base.
func (c *client) request(ctx context.Context, method string, base *url.URL, path string, body io.Reader) *http.Request {
	u := *base
	u.Path = strings.TrimSuffix(u.Path, "/") + path
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		panic(fmt.Sprintf("peer: cannot build a request for the validated URL %q: %v", u.String(), err))
	}
	c.setHeaders(req.Header)
	return req
}

// closeIdle closes idle connections, so that later requests dial again. It is also called when a member goes away, since another
// member may reuse the address.
func (c *client) closeIdle() {
	c.streams.CloseIdleConnections()
	c.posts.CloseIdleConnections()
}

// responseError converts an unexpected response into an error. It reads and closes the body.
func responseError(res *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(res.Body, maxReplyBytes))
	res.Body.Close()
	if reason := strings.TrimSpace(string(text)); reason != "" {
		return fmt.Errorf("peer returned status %d: %s", res.StatusCode, reason)
	}
	return fmt.Errorf("peer returned status %d %s", res.StatusCode, http.StatusText(res.StatusCode))
}
