package command

import (
	"context"

	"quoin.dev/pkg/clusterurl"
)

// resolveEndpoints returns --endpoints or, with --discovery-srv, the endpoints from DNS. Discovered TLS endpoints come first.
func (f *globalFlags) resolveEndpoints(ctx context.Context, dns clusterurl.LookupSRV) ([]string, error) {
	if f.discoverySRV == "" {
		return f.endpoints, nil
	}
	records, err := clusterurl.FindSRV(ctx, dns, f.discoverySRV, f.discoverySRVName, f.insecureDiscovery)
	if err != nil {
		return nil, err
	}
	var endpoints []string
	for _, r := range records {
		endpoints = append(endpoints, r.URL())
	}
	return endpoints, nil
}
