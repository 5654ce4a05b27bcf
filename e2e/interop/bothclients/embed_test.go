package bothclients

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"quoin.dev/client"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/pkg/transport"
	"quoin.dev/server/embed"
	"quoin.dev/server/etcdserver/api/v3client"
)

// The tests here are programs that were written for go.etcd.io/etcd/server/v3/embed, after the import rule.

const patience = time.Minute

// freeURLs returns URLs of ports that nobody listens at.
func freeURLs(t *testing.T, scheme string, n int) []url.URL {
	t.Helper()
	urls := make([]url.URL, n)
	for i := range urls {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close() // after all are known, so that no port comes twice
		urls[i] = url.URL{Scheme: scheme, Host: l.Addr().String()}
	}
	return urls
}

// newConfig is what tests of programs begin with: one member on free ports.
func newConfig(t *testing.T) *embed.Config {
	t.Helper()
	free := freeURLs(t, "http", 2)
	cfg := embed.NewConfig()
	cfg.Dir = t.TempDir()
	cfg.UnsafeNoFsync = true
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = free[:1:1], free[:1:1]
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = free[1:], free[1:]
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	return cfg
}

// run starts a member and returns when it serves.
func run(t *testing.T, cfg *embed.Config) *embed.Etcd {
	t.Helper()
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	ready(t, e)
	return e
}

func ready(t *testing.T, e *embed.Etcd) {
	t.Helper()
	select {
	case <-e.Server.ReadyNotify():
	case err := <-e.Err():
		t.Fatal(err)
	case <-time.After(patience):
		e.Server.Stop()
		t.Fatal("the member took too long to start")
	}
}

func dial(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()
	cfg.DialTimeout, cfg.Logger = 10*time.Second, zap.NewNop()
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func put(t *testing.T, c *client.Client, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := c.Put(ctx, key, value); err != nil {
		t.Fatal(err)
	}
}

func get(t *testing.T, c *client.Client, key string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	answer, err := c.Get(ctx, key)
	if err != nil {
		t.Fatal(err)
	}
	if len(answer.Kvs) != 1 {
		t.Fatalf("%d keys for %s", len(answer.Kvs), key)
	}
	return string(answer.Kvs[0].Value)
}

func TestEmbeddedMember(t *testing.T) {
	cfg := newConfig(t)
	cfg.UserHandlers = map[string]http.Handler{
		"/mine": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "mine") }),
	}
	core, lines := observer.New(zap.InfoLevel)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(core))
	e := run(t, cfg)

	inMemory := v3client.New(e.Server)
	defer inMemory.Close()
	endpoints := e.Server.Cluster().ClientURLs()
	byNetwork := dial(t, client.Config{Endpoints: endpoints})
	put(t, inMemory, "a", "1")
	if got := get(t, byNetwork, "a"); got != "1" {
		t.Errorf("got %q", got)
	}

	members := e.Server.Cluster().Members()
	if len(members) != 1 || members[0].ID != e.Server.MemberID() || members[0].Name != cfg.Name || e.Server.Cluster().Member(members[0].ID) == nil {
		t.Errorf("the members are %+v", members)
	}
	if !e.Server.IsLeader() || e.Server.Leader() != e.Server.MemberID() || e.Server.Term() == 0 || e.Server.AppliedIndex() == 0 || e.Server.IsLearner() {
		t.Errorf("the leader is %s, the term %d, the index %d", e.Server.Leader(), e.Server.Term(), e.Server.AppliedIndex())
	}
	if e.Clients[0].Addr().String() != cfg.ListenClientUrls[0].Host || e.Peers[0].Addr().String() != cfg.ListenPeerUrls[0].Host {
		t.Errorf("listens at %s and %s", e.Clients[0].Addr(), e.Peers[0].Addr())
	}
	answer, err := http.Get(endpoints[0] + "/mine")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if body, _ := io.ReadAll(answer.Body); string(body) != "mine" {
		t.Errorf("the handler of the program answers %q", body)
	}
	if lines.Len() == 0 || e.GetLogger() != cfg.GetLogger() {
		t.Error("the logger of the program is not used")
	}

	e.Server.Stop()
	select {
	case <-e.Server.StopNotify():
	default:
		t.Error("the end is not told")
	}
	if err, open := <-e.Err(); open {
		t.Errorf("got %v", err)
	}
	e.Close()
}

func TestServicesOfAProgramBesideThoseOfAMember(t *testing.T) {
	cfg := newConfig(t)
	calls := make(chan string, 100)
	cfg.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.ChainUnaryInterceptor(
		func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
			calls <- info.FullMethod
			return handler(ctx, request)
		})}
	const method = "/program.Echo/Echo"
	cfg.ServiceRegister = func(s *grpc.Server) {
		echo := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			text := &wrapperspb.StringValue{}
			if err := decode(text); err != nil {
				return nil, err
			}
			return intercept(ctx, text, &grpc.UnaryServerInfo{FullMethod: method}, func(_ context.Context, request any) (any, error) { return request, nil })
		}
		s.RegisterService(&grpc.ServiceDesc{ServiceName: "program.Echo", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{{MethodName: "Echo", Handler: echo}}}, nil)
	}
	e := run(t, cfg)
	conn, err := grpc.NewClient(e.Clients[0].Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	answer := &wrapperspb.StringValue{}
	if err := conn.Invoke(t.Context(), method, wrapperspb.String("hello"), answer); err != nil || answer.Value != "hello" {
		t.Fatalf("got %v, %v", answer, err)
	}
	if called := <-calls; called != method {
		t.Errorf("the interceptor was called for %s", called)
	}
}

func TestEmbeddedMemberStartsAgain(t *testing.T) {
	cfg := newConfig(t)
	e := run(t, cfg)
	id := e.Server.MemberID()
	first := v3client.New(e.Server)
	put(t, first, "a", "1")
	_ = first.Close()
	e.Close()

	e = run(t, cfg)
	again := v3client.New(e.Server)
	defer again.Close()
	if got := get(t, again, "a"); got != "1" || e.Server.MemberID() != id {
		t.Errorf("got %q from member %s, which was %s", got, e.Server.MemberID(), id)
	}
}

func TestEmbeddedMemberWithTLS(t *testing.T) {
	ca := certtest.New(t, "ca")
	server, user := ca.Issue("server"), ca.Issue("user")
	cfg := newConfig(t)
	cfg.ClientTLSInfo = transport.TLSInfo{CertFile: server.Cert, KeyFile: server.Key, TrustedCAFile: ca.CA(), ClientCertAuth: true}
	cfg.ListenClientUrls[0].Scheme, cfg.AdvertiseClientUrls[0].Scheme = "https", "https"
	e := run(t, cfg)

	config, err := transport.TLSInfo{CertFile: user.Cert, KeyFile: user.Key, TrustedCAFile: ca.CA()}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	put(t, dial(t, client.Config{Endpoints: e.Server.Cluster().ClientURLs(), TLS: config}), "a", "1")

	config, err = transport.TLSInfo{TrustedCAFile: ca.CA()}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	stranger := dial(t, client.Config{Endpoints: e.Server.Cluster().ClientURLs(), TLS: config})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := stranger.Get(ctx, "a"); err == nil {
		t.Error("a client without a certificate was answered")
	}
}

// The member makes its certificates itself, and the program makes a client with them.
func TestEmbeddedMemberWithAutoTLS(t *testing.T) {
	cfg := newConfig(t)
	for _, urls := range [][]url.URL{cfg.ListenClientUrls, cfg.AdvertiseClientUrls, cfg.ListenPeerUrls, cfg.AdvertisePeerUrls} {
		urls[0].Scheme = "https"
	}
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	cfg.ClientAutoTLS, cfg.PeerAutoTLS = true, true
	e := run(t, cfg)
	running := e.Config()
	config, err := running.ClientTLSInfo.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	put(t, dial(t, client.Config{Endpoints: e.Server.Cluster().ClientURLs(), TLS: config}), "a", "1")
	e.Close()
	run(t, &running) // with the names of the certificates, which are no reason to distrust the member itself
}

func TestThreeEmbeddedMembers(t *testing.T) {
	names := []string{"m0", "m1", "m2"}
	cfgs := make([]*embed.Config, len(names))
	var cluster []string
	for i, name := range names {
		cfgs[i] = newConfig(t)
		cfgs[i].Name = name
		cluster = append(cluster, cfgs[i].InitialClusterFromName(name))
	}
	members := make([]*embed.Etcd, len(names))
	for i, cfg := range cfgs {
		cfg.InitialCluster = strings.Join(cluster, ",")
		e, err := embed.StartEtcd(cfg) // which does not wait for the others
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		members[i] = e
	}
	var leaders int
	for _, e := range members {
		ready(t, e)
		if e.Server.IsLeader() {
			leaders++
		}
	}
	if urls := members[0].Server.Cluster().ClientURLs(); len(urls) != len(names) || leaders != 1 {
		t.Errorf("%d leaders among %q", leaders, urls)
	}
	writer, reader := v3client.New(members[0].Server), v3client.New(members[1].Server)
	defer writer.Close()
	defer reader.Close()
	put(t, writer, "a", "1")
	members[2].Close()
	put(t, writer, "a", "2")
	if got := get(t, reader, "a"); got != "2" {
		t.Errorf("got %q", got)
	}
}

func TestPortOfAnEmbeddedMemberIsTaken(t *testing.T) {
	cfg := newConfig(t)
	l, err := net.Listen("tcp", cfg.ListenClientUrls[0].Host)
	if err != nil {
		t.Fatal(err)
	}
	if e, err := embed.StartEtcd(cfg); !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), l.Addr().String()) || e != nil {
		t.Errorf("got %v, %v", e, err)
	}
	_ = l.Close()
	run(t, cfg) // nothing of the first attempt is left
}

func TestInvalidConfigOfAnEmbeddedMember(t *testing.T) {
	for want, change := range map[string]func(*embed.Config){
		"heartbeat-interval":    func(c *embed.Config) { c.TickMs = 0 },
		"initial-cluster-state": func(c *embed.Config) { c.ClusterState = "old" },
		"local name":            func(c *embed.Config) { c.InitialCluster = "other=http://127.0.0.1:1" },
		"no-slash":              func(c *embed.Config) { c.UserHandlers = map[string]http.Handler{"no-slash": http.NotFoundHandler()} },
	} {
		cfg := newConfig(t)
		change(cfg)
		if e, err := embed.StartEtcd(cfg); err == nil || !strings.Contains(err.Error(), want) || e != nil {
			t.Errorf("%s: got %v, %v", want, e, err)
		}
	}
}
