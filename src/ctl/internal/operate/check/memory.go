package check

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/probe"
)

const memoryMetric = "process_resident_memory_bytes"

// errNoMemory is returned by ResidentMemory if the member does not export the memory metric.
var errNoMemory = errors.New("could not find: " + memoryMetric)

// ResidentMemory returns a member's resident memory in bytes. It reads /metrics on the client endpoint, which is
// host:port or a URL.
func ResidentMemory(ctx context.Context, endpoint string, secure *tls.Config) (int64, error) {
	samples, err := probe.FetchMetrics(ctx, client.Config{TLS: secure}, endpoint, memoryMetric)
	if err != nil && !errors.Is(err, probe.ErrNotServed) {
		return 0, fmt.Errorf("fetch error: %w", err)
	}
	if len(samples) == 0 {
		return 0, errNoMemory
	}
	return int64(samples[0].Value), nil
}
