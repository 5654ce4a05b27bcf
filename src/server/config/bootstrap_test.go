package config

import (
	"strings"
	"testing"
)

func TestIgnoredSettingsDoNotSplitACluster(t *testing.T) {
	const url, pair = "https://discovery.example/token", "default=http://localhost:2380,b=http://b:2380"
	for _, c := range []struct{ environ, file, want string }{
		{environ: "ETCD_DISCOVERY=" + url, want: "ETCD_DISCOVERY is ignored"},
		{environ: "ETCD_DISCOVERY=" + url + " ETCD_INITIAL_CLUSTER=default=http://localhost:2380", want: "--discovery-srv"},
		{environ: "ETCD_PROXY=readonly ETCD_INITIAL_CLUSTER=" + pair, want: "quoin-proxy"},
		{environ: "ETCD_INITAL_CLUSTER=" + pair, want: "did you mean ETCD_INITIAL_CLUSTER?"},
		{environ: "etcd_discovery_srv=example.com", want: "did you mean ETCD_DISCOVERY_SRV?"},
		{file: "discovery: " + url, want: "discovery is ignored"},
		{file: "proxy: on", want: "quoin-proxy"},
		{file: "initial_cluster: [a=http://a:2380, b=http://b:2380]", want: "did you mean initial-cluster?"},
		{file: "initial_cluster:\n  a: http://a:2380\n  b: http://b:2380", want: "did you mean initial-cluster?"},

		{environ: `ETCD_DISCOVERY="" ETCD_PROXY=off ETCD_DISCOVERY_PORT=tcp://10.0.0.1:2379 ETCD_INITIAL_CLUSTER_SIZE=3`},
		{environ: "ETCD_DISCOVERY=" + url + " ETCD_INITIAL_CLUSTER=" + pair},
		{environ: "ETCD_DISCOVERY=" + url + " ETCD_DISCOVERY_SRV=example.com"},
		{environ: "etcd_initial_cluster=default=http://localhost:2380"},
		{file: "discovery:\ndiscovery-proxy: ''\ndiscovery-fallback: proxy\nproxy: 'off'"},
	} {
		env := map[string]string{}
		for _, entry := range strings.Fields(c.environ) {
			name, value, _ := strings.Cut(entry, "=")
			env[name] = value
		}
		cfg, err := ParseFrom(nil, Sources{Env: envOf(env), Environ: func() []string { return strings.Fields(c.environ) }})
		if c.file != "" {
			cfg, err = fromFile(c.file)
		}
		if err != nil {
			t.Fatalf("%+v: a member with data must start, but got %v", c, err)
		}
		if err := cfg.CheckBootstrap(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
