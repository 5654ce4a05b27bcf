package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/client"

	"quoin.dev/server/config"
)

// maxReportBytes is the default limit of a response from the discovery cluster. It is enough for thousands of members.
const maxReportBytes = 4 << 20

// errDiscoverExisting rejects flags that ask both to found a cluster and to join one.
var errDiscoverExisting = errors.New("discovery URL should not be set when joining existing initial cluster: " +
	"list the members in --initial-cluster, and remove --discovery-endpoints")

// discover replaces --initial-cluster with the result of DNS or v3 discovery, if one is configured.
func (f Finder) discover(ctx context.Context, o *Options) (err error) {
	d := f.Config.Discovery
	self := Self{Name: o.Name, PeerURLs: slices.Sorted(slices.Values(o.AdvertisePeerURLs))}
	switch {
	case d.SRV != "":
		srv := DiscoverSRV{Domain: d.SRV, Name: d.SRVName, Resolver: f.Resolver, Logger: f.Logger}
		if o.InitialCluster, err = srv.Founders(ctx, self); err != nil {
			return fmt.Errorf("error setting up initial cluster: %w", err)
		}
	case len(d.Endpoints) > 0:
		if f.Config.Cluster.InitialClusterState == config.ClusterStateExisting {
			return errDiscoverExisting
		}
		f.Logger.Info("Bootstrapping cluster using v3 discovery.", zap.Strings("discovery-endpoints", d.Endpoints))
		o.Token = d.Token
		if o.InitialCluster, err = f.register(ctx, self); err != nil {
			return fmt.Errorf("failed to join discovery cluster (%w)", err)
		}
	}
	return nil
}

// register announces this member to the discovery cluster and returns all founders.
func (f Finder) register(ctx context.Context, self Self) (string, error) {
	d := f.Config.Discovery
	secure, err := d.TLS()
	if err != nil {
		return "", err
	}
	user, password := d.Credentials()
	c, err := client.New(client.Config{
		Context: ctx, Endpoints: d.Endpoints, TLS: secure, Username: user, Password: password, Logger: f.Logger,
		DialTimeout: d.DialTimeout, DialKeepAliveTime: d.KeepAliveTime, DialKeepAliveTimeout: d.KeepAliveTimeout,
		Token: d.AuthToken, MaxCallSendMsgSize: d.MaxRequestBytes, MaxCallRecvMsgSize: cmp.Or(d.MaxRecvBytes, max(d.MaxRequestBytes, maxReportBytes)),
	})
	if err != nil {
		return "", err
	}
	defer c.Close()
	registry := Registry{Token: d.Token, RequestTimeout: d.RequestTimeout, Client: c, Logger: f.Logger}
	return registry.Founders(ctx, self)
}
