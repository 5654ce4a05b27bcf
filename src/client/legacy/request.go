package legacy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"quoin.dev/api/version"
	"quoin.dev/pkg/input"
)

// request is an HTTP request that can be sent to any endpoint.
type request struct {
	method, path string
	query        url.Values
	form         url.Values // the body, or
	json         any        // the body as JSON
	longPoll     bool       // no header timeout applies
}

// send tries the endpoints in order until one responds, and returns the response and its body.
//
// It retries a write only after a dial error. Otherwise the write may have been applied even though no response arrived.
func (c *client) send(ctx context.Context, r request) (*http.Response, []byte, error) {
	failed := &ClusterError{}
	for _, u := range c.current() {
		resp, body, err := c.sendTo(ctx, u, r)
		if ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
		if err == nil && resp.StatusCode < 500 {
			c.preferEndpoint(u)
			return resp, body, nil
		}
		if err == nil {
			err = fmt.Errorf("client: etcd member %s returns server error [%s]: %s", u.String(), resp.Status, bytes.TrimSpace(body))
		}
		failed.Errors = append(failed.Errors, err)
		if errors.Is(err, ErrTooManyRedirects) {
			return nil, nil, ErrTooManyRedirects
		}
		dial := (*net.OpError)(nil)
		if r.method != http.MethodGet && !(errors.As(err, &dial) && dial.Op == "dial") {
			break
		}
	}
	return nil, nil, failed
}

func (c *client) sendTo(ctx context.Context, u url.URL, r request) (*http.Response, []byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	target := u.JoinPath(r.path)
	target.RawQuery = r.query.Encode()
	kind, content := "application/x-www-form-urlencoded", []byte(r.form.Encode())
	if r.json != nil {
		var err error
		if content, err = json.Marshal(r.json); err != nil {
			return nil, nil, err
		}
		kind = "application/json"
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target.String(), bytes.NewReader(content))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Content-Type", kind)
	if c.config.Username != "" {
		req.SetBasicAuth(c.config.Username, c.config.Password)
	}
	stopTimer := func() bool { return true }
	if limit := c.config.HeaderTimeoutPerRequest; limit > 0 && !r.longPoll {
		stopTimer = time.AfterFunc(limit, cancel).Stop
	}
	resp, err := c.http.Do(req)
	stopTimer()
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := responseLimit.ReadAll(resp.Body)
	return resp, body, err
}

// responseLimit is as large as that of a gRPC response, since a recursive get returns a whole store.
var responseLimit = input.Limit{What: "a response", Bytes: 2 << 30}

// GetVersion implements Client.
func (c *client) GetVersion(ctx context.Context) (*version.Versions, error) {
	v := &version.Versions{}
	if err := doJSON(ctx, c, request{method: http.MethodGet, path: "/version"}, v); err != nil {
		return nil, err
	}
	return v, nil
}

// apiError is an error response from any API other than the keys API.
type apiError struct {
	Message string `json:"message"`
	status  int
}

func (m *apiError) Error() string { return m.Message }

// doJSON sends a request outside the keys API and decodes the response, unless into is nil.
func doJSON(ctx context.Context, c Client, r request, into any) error {
	resp, body, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	if resp.StatusCode >= 300 {
		m := &apiError{status: resp.StatusCode}
		if json.Unmarshal(body, m) != nil || m.Message == "" {
			m.Message = resp.Status
		}
		return m
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(body, into); err != nil {
		return ErrInvalidJSON
	}
	return nil
}
