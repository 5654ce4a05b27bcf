package clusterurl_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"

	"quoin.dev/pkg/clusterurl"
)

func TestFind(t *testing.T) {
	records := map[string][]*net.SRV{
		"_etcd-client-ssl._tcp.example.com": {{Target: "a.example.com.", Port: 2379, Priority: 1, Weight: 2}},
		"_etcd-client._tcp.example.com":     {{Target: "b.example.com.", Port: 2379}},
		"_etcd-client-ssl._tcp.closed.com":  {{Target: "."}},
		"_etcd-client-x._tcp.example.com":   {{Target: "::1", Port: 1}},
	}
	dns := func(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
		found, ok := records["_"+service+"._"+proto+"."+name]
		if !ok {
			return "", nil, errors.New("no such host")
		}
		return "", found, nil
	}
	secure := clusterurl.SRVRecord{Host: "a.example.com", Port: 2379, Priority: 1, Weight: 2, TLS: true}
	plain := clusterurl.SRVRecord{Host: "b.example.com", Port: 2379}
	for _, tt := range []struct {
		domain, name string
		insecure     bool
		want         []clusterurl.SRVRecord
		err          string
	}{
		{domain: "example.com", want: []clusterurl.SRVRecord{secure}},
		{domain: "example.com", insecure: true, want: []clusterurl.SRVRecord{secure, plain}},
		{domain: "example.com", name: "x", err: "no such host"},
		{domain: "closed.com", err: "dns lookup errors: the SRV record of domain closed.com marks service etcd-client-ssl as unavailable and no such host"},
	} {
		got, err := clusterurl.FindSRV(t.Context(), dns, tt.domain, tt.name, tt.insecure)
		if !slices.Equal(got, tt.want) || (err == nil) != (tt.err == "") || err != nil && err.Error() != tt.err {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
	for want, r := range map[string]clusterurl.SRVRecord{"https://a.example.com:2379": secure, "http://b.example.com:2379": plain, "http://[::1]:1": {Host: "::1", Port: 1}} {
		if got := r.URL(); got != want {
			t.Errorf("%+v is %s, want %s", r, got, want)
		}
	}
}
