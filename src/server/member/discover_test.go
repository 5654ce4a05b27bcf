package member

import (
	"net"
	"net/url"
	"os"
	"strconv"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/nettest"
)

// Three members find each other through SRV records. Each is configured only with its own address.
func TestBootstrapFromSRVRecords(t *testing.T) {
	t.Parallel()
	records := []net.SRV{{Target: "localhost", Port: 2000}, {Target: "localhost", Port: 2001}, {Target: "localhost", Port: 2002}}
	// The server runs outside the bubble, whose clock its socket would stop.
	dns, err := nettest.ListenDNS("127.0.0.1:0", nettest.Zone{
		SRV: map[string][]net.SRV{"_etcd-server._tcp.quoin.test": records}, Host: map[string]string{"localhost": "127.0.0.1"},
	})
	noError(t, err)
	t.Cleanup(dns.Close)
	// The first lookup creates global channels in package net, which must not belong to a bubble.
	_, err = dns.Resolver().LookupHost(t.Context(), "localhost")
	noError(t, err)

	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		for i, cfg := range c.cfgs {
			address := net.JoinHostPort("localhost", strconv.Itoa(int(records[i].Port)))
			c.ports[i].alias(t, address)
			cfg.Cluster.InitialAdvertisePeerURLs[0].Host = address
			cfg.Cluster.InitialCluster, cfg.Discovery.SRV = "ignored", "quoin.test"
		}
		options := func(cfg *config.Config) Options {
			return Options{Config: cfg, Resolver: dns.Resolver()}
		}
		launch := func(i int) {
			m := startWith(t, options(c.cfgs[i]))
			c.attach(i, m)
		}
		for i := range c.cfgs {
			launch(i)
		}
		for _, m := range c.members {
			w.Eventually(m.Ready(), soon).Should(BeClosed())
			w.Expect(m.ClusterID).To(Equal(c.members[0].ClusterID))
			w.Expect(m.Topology.Members()).To(HaveLen(3))
			m.put(t, "from", m.Config.Name)
		}
		// A member that has data does not need DNS.
		c.stop(0)
		c.cfgs[0].Discovery.SRV = "gone.test"
		c.start(t, 0)

		// A new cluster can replace the members one at a time.
		before := c.members[0].ClusterID
		for i, cfg := range c.cfgs[:2] {
			c.stop(i)
			cfg.DataDir, cfg.Cluster.InitialClusterToken, cfg.Discovery.SRV = t.TempDir(), "another", "quoin.test"
			launch(i)
		}
		for _, m := range c.members[:2] {
			w.Eventually(m.Ready(), soon).Should(BeClosed())
			w.Expect(m.ClusterID).NotTo(Equal(before))
		}

		foreign := singleConfig(t)
		foreign.Discovery.SRV = "quoin.test"
		foreign.Cluster.InitialAdvertisePeerURLs = []url.URL{{Scheme: "http", Host: "localhost:1"}}
		_, err = Start(withDefaults(t, options(foreign)))
		w.Expect(err).To(MatchError(HavePrefix(`error setting up initial cluster: cannot find local etcd member "m0" in SRV records`)))
		w.Expect(os.ReadDir(foreign.DataDir)).To(BeEmpty())
	})
}
