package embed

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/pkg/transport"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/port/certs"
)

func etcdConfig(t *testing.T) *Config {
	cfg := NewConfig()
	cfg.Dir, cfg.ZapLoggerBuilder = t.TempDir(), NewZapCoreLoggerBuilder(zap.NewNop(), nil, nil)
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls, cfg.ListenClientUrls = nil, urls("http://127.0.0.1:1"), urls("http://127.0.0.1:0")
	return cfg
}

func startEtcd(t *testing.T, cfg *Config) *Etcd {
	t.Helper()
	e, err := StartEtcd(cfg)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	t.Cleanup(e.Close)
	return e
}

// threeConfigs returns the settings of three members, except for their initial cluster.
func threeConfigs(t *testing.T) []*Config {
	t.Chdir(t.TempDir()) // the host part of a peer URL names the socket file
	configs := []*Config{etcdConfig(t), etcdConfig(t), etcdConfig(t)}
	for i, cfg := range configs {
		cfg.Name, cfg.StrictReconfigCheck = fmt.Sprint("m", i), false
		cfg.ListenPeerUrls = urls("unix://" + cfg.Name + ":2380")
		cfg.AdvertisePeerUrls = cfg.ListenPeerUrls
	}
	return configs
}

// startThree returns the ready members of a new cluster.
func startThree(t *testing.T) (members []*Etcd) {
	configs := threeConfigs(t)
	var list []string
	for _, cfg := range configs {
		list = append(list, cfg.InitialClusterFromName(""))
	}
	for _, cfg := range configs {
		cfg.InitialCluster = strings.Join(list, ",")
		members = append(members, startEtcd(t, cfg))
	}
	for _, e := range members {
		NewWithT(t).Eventually(e.Server.ReadyNotify(), time.Minute).Should(BeClosed())
	}
	return members
}

func TestFollowerMovesLeader(t *testing.T) {
	w := NewWithT(t)
	followers := slices.DeleteFunc(startThree(t), func(e *Etcd) bool { return e.Server.IsLeader() })
	s := followers[0].Server
	w.Expect(s.MoveLeader(t.Context(), s.Lead(), 1)).To(MatchError(leadership.ErrBadTransferee))
	w.Expect(s.server.Member.Leadership.Move(t.Context(), uint64(s.ID()))).To(MatchError(errs.ErrNotLeader), "the RPC needs the leader")
	for _, target := range []*EtcdServer{followers[1].Server, s} {
		changed := s.LeaderChangedNotify()
		w.Expect(s.MoveLeader(t.Context(), s.Lead(), uint64(target.ID()))).To(Succeed())
		w.Eventually(changed, time.Minute).Should(BeClosed())
		w.Expect(s.Leader()).To(Equal(target.ID()))
		w.Expect(s.LeaderChangedNotify()).NotTo(BeIdenticalTo(changed))
	}
}

func TestRemovedMemberNotifies(t *testing.T) {
	w := NewWithT(t)
	members := startThree(t)
	stays, removed := members[0], members[2]
	_, err := stays.Server.server.Member.Reconfig.Remove(t.Context(), uint64(removed.Server.ID()))
	w.Expect(err).NotTo(HaveOccurred())
	w.Eventually(removed.Server.StopNotify(), time.Minute).Should(BeClosed())
	w.Expect(removed.Server.ErrNotify()).To(Receive(&err))
	w.Expect(err).To(MatchError(ErrMemberRemoved))
	w.Expect(errors.Is(err, errors.New("the member has been permanently removed from the cluster"))).To(BeTrue())
	w.Expect(errors.Is(err, ErrStopped)).To(BeFalse())

	restarted := startEtcd(t, new(removed.Config()))
	w.Eventually(restarted.Server.ErrNotify(), time.Minute).Should(Receive(MatchError(ErrMemberRemoved)))

	stays.Close()
	w.Expect(<-stays.Err()).To(Succeed())
	w.Expect(stays.Server.ErrNotify()).NotTo(Or(Receive(), BeClosed()))
}

// Like kubeadm's first member, m0 lists only itself. Without its data and its peers, it bootstraps a second cluster.
func TestEmptiedFirstMemberStartsOver(t *testing.T) {
	w := NewWithT(t)
	configs := threeConfigs(t)
	var members []*Etcd
	var list []string
	for i, cfg := range configs {
		if i > 0 {
			_, _, err := members[0].Server.server.Member.Reconfig.Add(t.Context(), []string{cfg.AdvertisePeerUrls[0].String()}, false)
			w.Expect(err).NotTo(HaveOccurred())
			cfg.ClusterState = ClusterStateFlagExisting
		}
		list = append(list, cfg.InitialClusterFromName(""))
		cfg.InitialCluster = strings.Join(list, ",")
		members = append(members, startEtcd(t, cfg))
		w.Eventually(members[i].Server.ReadyNotify(), time.Minute).Should(BeClosed())
	}
	for _, e := range members {
		e.Close()
	}

	configs[0].Dir = t.TempDir()
	emptied := startEtcd(t, configs[0])
	w.Eventually(emptied.Server.ReadyNotify(), time.Minute).Should(BeClosed())
	startEtcd(t, configs[1])
	startEtcd(t, configs[2])
	w.Eventually(emptied.Err(), time.Minute).Should(Receive(MatchError(ErrStartOver)))
	emptied.Close()

	rejoined := startEtcd(t, configs[0])
	w.Eventually(rejoined.Server.ReadyNotify(), time.Minute).Should(BeClosed())
	w.Expect(rejoined.Server.Cluster().Members()).To(HaveLen(3))
}

func TestFailedMemberNotifiesAndStops(t *testing.T) {
	w := NewWithT(t)
	e := startEtcd(t, etcdConfig(t))
	e.Server.server.fail(io.ErrShortWrite)
	w.Eventually(e.Server.StopNotify(), time.Minute).Should(BeClosed())
	w.Expect(e.Err()).To(Receive(MatchError(io.ErrShortWrite)))
	w.Expect(e.Server.ErrNotify()).To(Receive(MatchError(io.ErrShortWrite)))
}

func TestServerReportsItsSettings(t *testing.T) {
	w := NewWithT(t)
	cfg := etcdConfig(t)
	cfg.AuthToken, cfg.ElectionMs, cfg.ClientTLSInfo.ServerName = "", 2000, "store"
	e := startEtcd(t, cfg)
	got := e.Server.Cfg
	w.Expect([]string{got.Name, got.DataDir, got.ClientURLs.String(), got.PeerURLs.String()}).
		To(HaveExactElements(cfg.Name, cfg.Dir, DefaultAdvertiseClientURLs, cfg.AdvertisePeerUrls[0].String()))
	w.Expect(got.ElectionTimeout()).To(Equal(2 * time.Second))
	w.Expect(got.ReqTimeout()).To(Equal(e.Server.RequestTimeout()))
	w.Expect(e.Config().ClientTLSInfo.ServerName).To(Equal("store"))
}

func TestClientPortServesTheProgram(t *testing.T) {
	w := NewWithT(t)
	gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "program_jobs"})
	prometheus.MustRegister(gauge)
	defer prometheus.Unregister(gauge)
	cfg := etcdConfig(t)
	cfg.UserHandlers = map[string]http.Handler{}
	for _, pattern := range []string{"/", "/{anything}", "/debug/", "GET /health", "/version/", "/v3/mine"} {
		cfg.UserHandlers[pattern] = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "program "+pattern) })
	}
	e := startEtcd(t, cfg)
	w.Eventually(e.Server.ReadyNotify(), time.Minute).Should(BeClosed())
	for _, c := range []struct{ path, want string }{
		{"/a/b", "program /"},
		{"/debug/pprof/", "program /debug/"},
		{"/health", "program GET /health"},
		{"/v3/mine", "program /v3/mine"},
		{"/debug/vars", "cmdline"},
		{"/version", "etcdserver"},
		{"/metrics", "\nprogram_jobs 0"},
		{"/metrics", "\netcd_server_has_leader 1"},
	} {
		w.Expect(http.Get("http://" + e.Clients[0].Addr().String() + c.path)).To(HaveHTTPBody(ContainSubstring(c.want)))
	}
}

func openCerts(t *testing.T, cfg *Config) *certs.Certs {
	t.Helper()
	c, err := cfg.complete()
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	opened, err := certs.Open(c, zap.NewNop())
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return opened
}

func TestPeerVerification(t *testing.T) {
	w := NewWithT(t)
	ca := certtest.New(t, "ca")
	leaf := ca.Issue("peer", certtest.Hosts("peers.test"))
	cfg := NewConfig()
	cfg.PeerTLSInfo = transport.TLSInfo{CertFile: leaf.Cert, KeyFile: leaf.Key}
	server := httptest.NewUnstartedServer(nil)
	server.TLS, server.Config.ErrorLog = openCerts(t, cfg).Peer(), zap.NewStdLog(zap.NewNop())
	server.StartTLS()
	defer server.Close()
	for _, c := range []struct {
		name           string
		skip, accepted bool
	}{{"", false, false}, {"other.test", false, false}, {"peers.test", false, true}, {"", true, true}} {
		cfg.PeerTLSInfo = transport.TLSInfo{TrustedCAFile: ca.CA(), ServerName: c.name, InsecureSkipVerify: c.skip}
		conn, err := tls.Dial("tcp", server.Listener.Addr().String(), openCerts(t, cfg).Dialer())
		w.Expect(err == nil).To(Equal(c.accepted), "%+v: %v", c, err)
		if err == nil {
			_ = conn.Close()
		}
	}
	cfg.PeerTLSInfo.AllowedCN = "peer"
	w.Expect(cfg.Validate()).To(MatchError(ContainSubstring("InsecureSkipVerify")))
}

func TestTLSVersionsAndSuitesPerPort(t *testing.T) {
	w := NewWithT(t)
	ca := certtest.New(t, "ca")
	leaf := ca.Issue("member")
	const client, peer = tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
	cfg := etcdConfig(t)
	cfg.ListenClientUrls = urls("https://127.0.0.1:0")
	cfg.ClientTLSInfo = transport.TLSInfo{CertFile: leaf.Cert, KeyFile: leaf.Key, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{client}}
	cfg.PeerTLSInfo = transport.TLSInfo{MinVersion: tls.VersionTLS13, CipherSuites: []uint16{peer}}
	e := startEtcd(t, cfg)
	conn, err := tls.Dial("tcp", e.Clients[0].Addr().String(), ca.ClientConfig())
	w.Expect(err).NotTo(HaveOccurred())
	defer conn.Close()
	w.Expect(conn.ConnectionState().CipherSuite).To(Equal(client))
	dialer := openCerts(t, new(e.Config())).Dialer()
	w.Expect(dialer.MinVersion).To(BeEquivalentTo(tls.VersionTLS13))
	w.Expect(dialer.CipherSuites).To(ConsistOf(peer))

	cfg.TlsMaxVersion = "TLS1.2"
	w.Expect(cfg.Validate()).To(MatchError(ContainSubstring("PeerTLSInfo")))
}

func TestPeerLocalAddr(t *testing.T) {
	w := NewWithT(t)
	l := listenLoopback(t)
	defer l.Close()
	cfg := NewConfig()
	for from, reachable := range map[string]bool{"127.0.0.1": true, "::1": false} {
		cfg.PeerTLSInfo.LocalAddr = from
		c, err := cfg.complete()
		w.Expect(err).NotTo(HaveOccurred())
		conn, err := peerhttp.NewDialer(c, zap.NewNop()).DialContext(t.Context(), "tcp", l.Addr().String())
		w.Expect(err == nil).To(Equal(reachable), "from %s: %v", from, err)
		if err == nil {
			_ = conn.Close()
		}
	}
	cfg.PeerTLSInfo.LocalAddr = "host"
	w.Expect(cfg.Validate()).To(MatchError(ContainSubstring("LocalAddr")))
}
