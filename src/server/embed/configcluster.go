package embed

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	"quoin.dev/server/config"
)

// InitialClusterFromName returns the InitialCluster of a single-member cluster, built from name and AdvertisePeerUrls. An empty
// name means cfg.Name.
func (cfg *Config) InitialClusterFromName(name string) (ret string) {
	name = cmp.Or(name, cfg.Name, DefaultName)
	pairs := make([]string, len(cfg.AdvertisePeerUrls))
	for i := range cfg.AdvertisePeerUrls {
		pairs[i] = name + "=" + cfg.AdvertisePeerUrls[i].String()
	}
	return strings.Join(pairs, ",")
}

// UpdateDefaultClusterFromName replaces localhost with this machine's address in default advertise URLs, if the member listens on
// all addresses. If InitialCluster still equals defaultInitialCluster, it is then set to this member alone. The result is the
// address, if one was used. The error is always nil.
func (cfg *Config) UpdateDefaultClusterFromName(defaultInitialCluster string) (string, error) {
	peer := advertiseDefaultHost(cfg.ListenPeerUrls, &cfg.AdvertisePeerUrls, DefaultInitialAdvertisePeerURLs)
	client := advertiseDefaultHost(cfg.ListenClientUrls, &cfg.AdvertiseClientUrls, DefaultAdvertiseClientURLs)
	if cfg.InitialCluster == defaultInitialCluster {
		cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	}
	return cmp.Or(peer, client), nil
}

func advertiseDefaultHost(listen []url.URL, advertised *[]url.URL, fallback string) string {
	if len(listen) == 0 || len(*advertised) != 1 || (*advertised)[0].String() != fallback {
		return ""
	}
	if ip := net.ParseIP(listen[0].Hostname()); ip == nil || !ip.IsUnspecified() {
		return ""
	}
	host := config.DefaultHost()
	if host != "" {
		*advertised = []url.URL{{Scheme: listen[0].Scheme, Host: net.JoinHostPort(host, listen[0].Port())}}
	}
	return host
}

// IsNewCluster reports whether the member founds a cluster.
func (cfg *Config) IsNewCluster() bool { return cfg.ClusterState == ClusterStateFlagNew }

// ElectionTicks is the election timeout in heartbeats.
func (cfg *Config) ElectionTicks() int {
	if cfg.TickMs == 0 {
		return 0
	}
	return int(cfg.ElectionMs / cfg.TickMs)
}
