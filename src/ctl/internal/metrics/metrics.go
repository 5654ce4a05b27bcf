// Package metrics reads a member's /metrics page, which is in the Prometheus text format.
package metrics

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

const maxPageBytes = 16 << 20

// ErrNotServed means that the HTTP status was not 200.
var ErrNotServed = errors.New("/metrics is not served")

// Sample is one line of the page.
type Sample struct {
	Name   string
	Labels string // the text between the braces
	Value  float64
}

// Label returns the value of a label, or "".
func (s Sample) Label(name string) string {
	for rest := s.Labels; ; {
		key, after, _ := strings.Cut(strings.TrimLeft(rest, ", "), "=")
		quoted, err := strconv.QuotedPrefix(after)
		if err != nil {
			return ""
		}
		if key == name {
			value, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
			return value
		}
		rest = after[len(quoted):]
	}
}

// URL returns the address of the page on a client endpoint. secure selects the scheme if the endpoint has none.
func URL(endpoint string, secure bool) string {
	page := strings.TrimRight(strings.TrimSpace(endpoint), "/") + "/metrics"
	switch {
	case strings.Contains(page, "://"), strings.HasPrefix(page, "unix:"), strings.HasPrefix(page, "unixs:"):
		return page
	case secure:
		return "https://" + page
	}
	return "http://" + page
}

// Fetch returns the samples with the given names from the first 16 MiB of a page.
func Fetch(ctx context.Context, c *http.Client, url string, names ...string) ([]Sample, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%w (HTTP status %d)", ErrNotServed, resp.StatusCode)
	}
	return parse(io.LimitReader(resp.Body, maxPageBytes), names)
}

func parse(page io.Reader, names []string) (samples []Sample, err error) {
	lines := bufio.NewScanner(page)
	for lines.Scan() {
		line := lines.Text()
		end := strings.IndexAny(line, "{ ")
		if end < 0 || !slices.Contains(names, line[:end]) {
			continue
		}
		s, rest := Sample{Name: line[:end]}, line[end:]
		if brace := strings.LastIndexByte(rest, '}'); brace > 0 {
			s.Labels, rest = rest[1:brace], rest[brace+1:]
		}
		value, _, _ := strings.Cut(strings.TrimSpace(rest), " ") // a timestamp may follow
		if s.Value, err = strconv.ParseFloat(value, 64); err != nil {
			if lines.Err() != nil {
				break // the read error truncated this line
			}
			return nil, fmt.Errorf("the value of %s is not a number", s.Name)
		}
		samples = append(samples, s)
	}
	return samples, lines.Err()
}
