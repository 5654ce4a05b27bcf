package grpcproxy

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
)

func listed(t *testing.T, c *client.Client) (urls []string) {
	t.Helper()
	resp, err := c.MemberList(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range resp.Members {
		if m.Name == "" || len(m.PeerURLs) > 0 {
			t.Errorf("listed %v", m)
		}
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

// The registrations are those of etcd's proxies, so that both can serve one cluster.
func TestProxiesFindEachOther(t *testing.T) {
	member := kit.StartMember(t, nil)
	address := member.ClientAddrs()[0].String()
	direct := connect(t, address, nil)
	if _, err := direct.Put(testContext(t), "proxies/c:1", `{"Op":0,"Addr":"c:1","Metadata":"{\"name\":\"of etcd\"}"}`); err != nil {
		t.Fatal(err)
	}
	register := func(at string) func(*Options) {
		return func(o *Options) { o.AdvertiseURL, o.ResolverPrefix, o.ResolverTTL = at, "proxies", 60 }
	}
	a, _ := start(t, address, register("a:1"))
	b, _ := start(t, address, register("b:1"))
	c := connect(t, a.Addr().String(), nil)
	testkit.WaitFor(t, "all proxies are listed", func() bool { return slices.Equal(listed(t, c), []string{"a:1", "b:1", "c:1"}) })
	testkit.WaitFor(t, "it is registered", func() bool { return len(a.members.registered()) == 3 }) // a proxy lists itself before that
	resp, err := direct.Get(testContext(t), "proxies/a:1")
	if err != nil || len(resp.Kvs) != 1 || resp.Kvs[0].Lease == 0 {
		t.Fatalf("registered %v, %v", resp, err)
	}
	if want := `{"Op":0,"Addr":"a:1","Metadata":"{\"name\":\"` + a.members.self.Name + `\"}"}`; string(resp.Kvs[0].Value) != want {
		t.Errorf("registered %s, want %s", resp.Kvs[0].Value, want)
	}
	b.Stop(t.Context())
	testkit.WaitFor(t, "a proxy that stops is taken out", func() bool { return slices.Equal(listed(t, c), []string{"a:1", "c:1"}) })
	member.Stop()
	a.Stop(t.Context()) // does not wait for the cluster
}

// fakeCluster is a member that tells which members there are.
type fakeCluster struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedKVServer
	name string
	now  func() []*pb.Member
}

func (m *fakeCluster) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: 1}, Members: m.now()}, nil
}

func (m *fakeCluster) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: 1}, Version: m.name}, nil
}

// etcd#8132, etcd#14354: all members are replaced, one after the other, behind a proxy that keeps running.
func TestAllMembersAreReplaced(t *testing.T) {
	members := make(chan []*pb.Member, 1)
	now := func() []*pb.Member {
		list := <-members
		members <- list
		return list
	}
	join := func(name string) (*pb.Member, func()) {
		m := &fakeCluster{name: name, now: now}
		address, stop := fakeMember(t, func(s *grpc.Server) {
			pb.RegisterClusterServer(s, m)
			pb.RegisterMaintenanceServer(s, m)
		})
		return &pb.Member{ID: 1, Name: name, ClientURLs: []string{"http://" + address}}, stop
	}
	first, leave := join("first")
	members <- []*pb.Member{first}
	p, logs := start(t, first.ClientURLs[0], func(o *Options) { o.Cluster.AutoSyncInterval = 1e6 })
	synced := func() *observer.ObservedLogs { return logs.FilterMessage("auto-sync endpoints in use") }
	awaitLogged := func(m *pb.Member) {
		t.Helper()
		testkit.WaitFor(t, "the proxy logs the URL of "+m.Name, func() bool { return synced().FilterField(zap.Strings("endpoints", m.ClientURLs)).Len() > 0 })
	}
	awaitLogged(first)
	c := connect(t, p.Addr().String(), nil)
	for _, name := range []string{"second", "third"} {
		next, leaveNext := join(name)
		<-members
		members <- []*pb.Member{next}
		testkit.WaitFor(t, "the proxy knows the new member", func() bool { return reflect.DeepEqual(p.cluster.Endpoints(), next.ClientURLs) })
		awaitLogged(next)
		leave()
		leave = leaveNext
		testkit.WaitFor(t, "the new member answers", func() bool {
			status, err := c.Status(testContext(t), p.Addr().String())
			return err == nil && status.Version == name
		})
	}
	// While it is not connected to a new member, the client falls back to the configured endpoint too.
	lines := synced().All()
	for i := 1; i < len(lines); i++ {
		if reflect.DeepEqual(lines[i].Context, lines[i-1].Context) {
			t.Errorf("want one line for each change of the endpoints, got %v", lines)
		}
	}
}

func TestMembersInDNS(t *testing.T) {
	records := map[string][]*net.SRV{
		"etcd-client-ssl-a": {{Target: "m1.example.", Port: 1}, {Target: "m2.example.", Port: 2}},
		"etcd-client-a":     {{Target: "m3.example.", Port: 3}},
		"etcd-client-ssl-b": {{Target: ".", Port: 0}},
	}
	o := ClusterOptions{SRV: "example", SRVName: "a", lookupSRV: func(_ context.Context, service, _, _ string) (string, []*net.SRV, error) {
		if found := records[service]; found != nil {
			return "", found, nil
		}
		return "", nil, errors.New("no such host")
	}}
	check := func(want ...string) {
		t.Helper()
		if got, err := o.endpoints(t.Context()); !slices.Equal(got, want) || (err == nil) != (len(want) > 0) {
			t.Errorf("found %v, %v, want %v", got, err, want)
		}
	}
	check("https://m1.example:1", "https://m2.example:2")
	o.SRVInsecure = true
	check("https://m1.example:1", "https://m2.example:2", "http://m3.example:3")
	o.SRVName = "b"
	check()
}
