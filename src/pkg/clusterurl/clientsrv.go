package clusterurl

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// This file finds the members of a cluster in the DNS SRV records for clients.

// SRV service names for client endpoints with and without TLS.
const (
	secureService = "etcd-client-ssl"
	plainService  = "etcd-client"
)

// LookupSRV has the signature of net.Resolver.LookupSRV.
type LookupSRV func(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)

// SRVRecord is one member. Priority and Weight are those of RFC 2782.
type SRVRecord struct {
	Host             string // without the trailing dot
	Port             uint16
	Priority, Weight uint16
	TLS              bool
}

// URL returns the endpoint of the member, such as https://a.example.com:2379.
func (r SRVRecord) URL() string {
	scheme := "http://"
	if r.TLS {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(r.Host, strconv.Itoa(int(r.Port)))
}

// FindSRV returns the TLS members of a domain, followed by the plaintext members if insecure is set. A domain can have several
// clusters: name, if set, is appended to the service names. Find returns an error if DNS has no matching record.
func FindSRV(ctx context.Context, dns LookupSRV, domain, name string, insecure bool) ([]SRVRecord, error) {
	if name != "" {
		name = "-" + name
	}
	secure, errSecure := find(ctx, dns, secureService+name, domain, true)
	plain, errPlain := find(ctx, dns, plainService+name, domain, false)
	if errSecure != nil && errPlain != nil {
		return nil, fmt.Errorf("dns lookup errors: %w and %w", errSecure, errPlain)
	}
	if !insecure {
		return secure, errSecure
	}
	return append(secure, plain...), nil
}

func find(ctx context.Context, dns LookupSRV, service, domain string, tls bool) ([]SRVRecord, error) {
	_, found, err := dns(ctx, service, "tcp", domain)
	if err != nil {
		return nil, err
	}
	var records []SRVRecord
	for _, r := range found {
		host := strings.TrimSuffix(r.Target, ".")
		if host == "" { // RFC 2782: the service is explicitly unavailable
			return nil, fmt.Errorf("the SRV record of domain %s marks service %s as unavailable", domain, service)
		}
		records = append(records, SRVRecord{Host: host, Port: r.Port, Priority: r.Priority, Weight: r.Weight, TLS: tls})
	}
	return records, nil
}
