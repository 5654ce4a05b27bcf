package grpcproxy

import (
	"context"
	"fmt"
	"net"
	"time"

	"quoin.dev/pkg/clusterurl"
)

// srvTimeout bounds the DNS lookups.
const srvTimeout = 10 * time.Second

// endpoints returns the configured endpoints, or those from DNS with the TLS members first.
func (o ClusterOptions) endpoints(ctx context.Context) ([]string, error) {
	if o.SRV == "" {
		return o.Endpoints, nil
	}
	ctx, cancel := context.WithTimeout(ctx, srvTimeout)
	defer cancel()
	ask := o.lookupSRV
	if ask == nil {
		ask = net.DefaultResolver.LookupSRV
	}
	records, err := clusterurl.FindSRV(ctx, ask, o.SRV, o.SRVName, o.SRVInsecure)
	if err != nil {
		return nil, fmt.Errorf("--discovery-srv=%s: %w", o.SRV, err)
	}
	found := make([]string, len(records))
	for i, r := range records {
		found[i] = r.URL()
	}
	return found, nil
}
