package probe

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// These members report no details, like etcd.

func TestLostQuorumThatPreventsLoggingIn(t *testing.T) {
	t.Parallel()
	_, cfg := startCluster(t, grpc.UnaryInterceptor(func(context.Context, any, *grpc.UnaryServerInfo, grpc.UnaryHandler) (any, error) {
		return nil, rpctypes.ErrGRPCNoLeader
	}))
	p := New(cfg, time.Minute)
	defer p.Close()
	p.lastRound = time.Now() // a warm round does not wait for an election
	if r := diagnosis.Judge(expect(t, p, diagnosis.Unavailable)); r.Summary() != "unavailable: no leader; the quorum may be lost" {
		t.Errorf("%s: %q", r.Summary(), r.Reasons)
	}
}

func TestLinksFromMetrics(t *testing.T) {
	sample := func(name, remote string, value float64) Sample {
		return Sample{Name: name, Labels: map[string]string{"Local": "a", "Remote": remote}, Value: value}
	}
	got := linksFromMetrics([]Sample{
		sample(activePeers, "b", 1), sample(activePeers, "c", 0),
		sample(knownPeers, "a", 1), sample(knownPeers, "b", 1), sample(knownPeers, "c", 1), sample(knownPeers, "d", 0),
		{Name: serverID, Labels: map[string]string{"server_id": "a"}, Value: 1},
	})
	if text := fmt.Sprint(got.member, got.links); text != "10 [{11 true false   0s} {12 false false   0s}]" {
		t.Error(text)
	}
}

func TestExpiredCertificateOnThePeerPort(t *testing.T) {
	t.Parallel()
	leaf := certtest.New(t, "ca").Issue("peer", certtest.Valid(time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)))
	pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
	if err != nil {
		t.Fatal(err)
	}
	port := httptest.NewUnstartedServer(http.NotFoundHandler())
	port.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}
	port.Config.ErrorLog = log.New(io.Discard, "", 0)
	port.StartTLS()
	defer port.Close()
	c, cfg := startCluster(t)
	c.listed[1].PeerURLs = []string{port.URL}
	c.members[1].onStatus = func(s *pb.StatusResponse) { s.Leader = 0 }
	p := New(cfg, time.Minute)
	defer p.Close()
	if r := diagnosis.Judge(expect(t, p, diagnosis.AtRisk)); !strings.HasPrefix(r.Reasons[0], "The peer certificate of 2 expired") {
		t.Errorf("%q", r.Reasons)
	}
}

// A new TLS connection and the page take four or more round trips.
func TestExpiredCertificateOfADistantMember(t *testing.T) {
	t.Parallel()
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(4 * 600 * time.Millisecond)
		fmt.Fprintln(w, certificateExpiry+`{file="/peer.crt",kind="certificate",use="peer"} 1`)
	}))
	defer member.Close()
	for timeout, want := range map[time.Duration]int{time.Minute: 1, time.Millisecond: 0} {
		p := New(client.Config{Context: t.Context()}, timeout)
		if got := p.expiredCertificates(member.URL, "", false); len(got) != want {
			t.Errorf("with a timeout of %v: got %v, want %d certificates", timeout, got, want)
		}
		p.Close()
	}
}

func TestAlarmsIn(t *testing.T) {
	s := &pb.StatusResponse{Errors: []string{"etcdserver: no leader", "", "memberID:7 alarm:NOSPACE ", "alarm:CORRUPT"}}
	if got := AlarmsIn(s, nil, s); len(got) != 2 || got[0].MemberID != 7 || got[1].Alarm != pb.AlarmType_CORRUPT {
		t.Error(got)
	}
}

func TestOnlyAMembersOwnListShowsASecondLeader(t *testing.T) {
	leader := func(id uint64, listed ...uint64) probeResult {
		r := probeResult{status: &pb.StatusResponse{Header: &pb.ResponseHeader{MemberId: id}, Leader: id}, list: new(pb.MemberListResponse)}
		for _, id := range listed {
			r.list.Members = append(r.list.Members, &pb.Member{ID: id})
		}
		return r
	}
	forced, old, deposed, proxy := leader(1, 1), leader(2, 1, 2, 3), leader(3, 1, 2, 3), leader(2, 0)
	follower, removed := leader(3, 1, 2, 3), leader(4, 1, 2, 3, 4)
	follower.status.Leader, removed.status.Leader = 2, 2
	if !forced.leadsWithout(old) || !forced.leadsWithout(follower) {
		t.Error("a forced member beside its old peers was missed")
	}
	if old.leadsWithout(deposed) || old.leadsWithout(removed) || proxy.leadsWithout(proxy) || proxy.leadsWithout(deposed) {
		t.Error("one cluster was taken for two")
	}
}
