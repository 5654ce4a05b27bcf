package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/pkg/input"
)

// pageLimit bounds a page that a member serves over HTTP.
var pageLimit = input.Limit{What: "a page or profile", Bytes: 64 << 20}

// ErrNoPage means that a member responds to a path with HTTP status 404.
var ErrNoPage = errors.New("the member does not serve this page")

// ErrPageStatus is wrapped by the error for any other status but 200.
var ErrPageStatus = errors.New("HTTP status")

// Page fetches a path from the client port of m. The content of a failed health check is returned too, with its error.
func (c *Cluster) Page(ctx context.Context, m Member, path string) ([]byte, error) {
	return c.page(ctx, m, path, c.timeout)
}

func (c *Cluster) page(ctx context.Context, m Member, path string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := probe.GetPage(ctx, c.cfg, m.Endpoint, path)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // without the URL, which the caller knows
	}
	defer resp.Body.Close()
	content, err := pageLimit.ReadAll(resp.Body)
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusOK:
		return content, nil
	case resp.StatusCode == http.StatusNotFound:
		return nil, ErrNoPage
	case resp.StatusCode != http.StatusServiceUnavailable:
		content = nil
	}
	return content, fmt.Errorf("%w %d", ErrPageStatus, resp.StatusCode)
}

// Profile returns the goroutine, heap or cpu profile of m in pprof's format. Only the last takes a duration.
func (c *Cluster) Profile(ctx context.Context, m Member, name string, duration time.Duration) ([]byte, error) {
	seconds := int64((duration + time.Second - 1) / time.Second)
	timeout := c.timeout + time.Duration(seconds)*time.Second
	resp, err := callUsage(ctx, c, m, timeout, func(ctx context.Context, usage usagepb.UsageClient) (*usagepb.ProfileResponse, error) {
		return usage.Profile(ctx, &usagepb.ProfileRequest{Name: name, Seconds: seconds})
	})
	if err == nil {
		return resp.Profile, nil
	}
	path := "/debug/pprof/" + name
	if name == "cpu" {
		path = fmt.Sprintf("/debug/pprof/profile?seconds=%d", seconds)
	}
	content, pageErr := c.page(ctx, m, path, timeout)
	switch {
	case pageErr == nil:
		return content, nil
	case !errors.Is(err, probe.ErrUnsupported):
		return nil, err
	case errors.Is(pageErr, ErrNoPage):
		return nil, errors.New("this member serves profiles only with --enable-pprof")
	}
	return nil, pageErr
}
