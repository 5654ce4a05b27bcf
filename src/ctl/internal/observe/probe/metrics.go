package probe

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"quoin.dev/client"
	"quoin.dev/pkg/clusterurl"
	"quoin.dev/pkg/input"
)

// This file reads a member's /metrics page, which is in the Prometheus text format.

const (
	maxPageBytes = 16 << 20
	// handshakeTimeout ends a handshake with a hung member, which would outlast the context of its request.
	handshakeTimeout = 10 * time.Second
)

// ErrNotServed means that the HTTP status was not 200.
var ErrNotServed = errors.New("/metrics is not served")

// Sample is one line of the page.
type Sample struct {
	Name   string
	Labels map[string]string
	Value  float64
}

// GetPage requests a path from a client endpoint, over a new connection with the current TLS settings of cfg. Those also select the
// scheme if the endpoint has none.
func GetPage(ctx context.Context, cfg client.Config, endpoint, path string) (*http.Response, error) {
	secure := cfg.TLS
	if cfg.GetTLS != nil {
		secure = cfg.GetTLS()
	}
	endpoint = strings.TrimRight(strings.TrimSpace(endpoint), "/")
	dial := (&net.Dialer{Timeout: cfg.DialTimeout}).DialContext
	if scheme, socket, _ := strings.Cut(endpoint, ":"); scheme == "unix" || scheme == "unixs" {
		direct := dial
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return direct(ctx, "unix", strings.TrimPrefix(socket, "//"))
		}
		if endpoint = "localhost"; scheme == "unixs" {
			endpoint = "https://localhost"
		}
	}
	page := endpoint + path
	switch {
	case strings.Contains(endpoint, "://"):
	case secure != nil:
		page = "https://" + page
	default:
		page = "http://" + page
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, clusterurl.Unbracket(page), nil)
	if err != nil {
		return nil, err
	}
	web := http.Client{
		Transport: &http.Transport{
			DialContext: dial, TLSClientConfig: secure.Clone(), TLSHandshakeTimeout: handshakeTimeout, DisableKeepAlives: true,
		},
		// A member must not direct requests with the operator's certificate to other hosts.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return web.Do(req)
}

// FetchMetrics returns the samples with the given names from the first 16 MiB of an endpoint's page.
func FetchMetrics(ctx context.Context, cfg client.Config, endpoint string, names ...string) ([]Sample, error) {
	resp, err := GetPage(ctx, cfg, endpoint, "/metrics")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%w (HTTP status %d)", ErrNotServed, resp.StatusCode)
	}
	return parse(resp.Body, names)
}

// parse passes only the lines of the named samples to expfmt, so the rest of the page takes no memory and may be malformed. Without
// the TYPE lines, every sample is untyped and keeps its own name, even a histogram's bucket.
func parse(page io.Reader, names []string) (samples []Sample, err error) {
	var wanted bytes.Buffer
	lines := bufio.NewScanner(input.Limit{What: "a metrics page", Bytes: maxPageBytes}.Reader(page))
	for lines.Scan() {
		line := lines.Text()
		if end := strings.IndexAny(line, "{ "); end > 0 && slices.Contains(names, line[:end]) {
			fmt.Fprintln(&wanted, line)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(&wanted)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		for _, m := range families[name].GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			samples = append(samples, Sample{name, labels, m.GetUntyped().GetValue()})
		}
	}
	return samples, nil
}
