package embed

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// untilClosed opens a TLS connection, and returns a channel that is closed when the member closes it.
func untilClosed(t *testing.T, port net.Addr, settings *tls.Config) <-chan struct{} {
	t.Helper()
	w := NewWithT(t)
	conn, err := tls.Dial("tcp", port.String(), settings)
	w.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = conn.Close() })
	_, err = io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: member\r\n\r\n")
	w.Expect(err).NotTo(HaveOccurred())
	_, err = conn.Read(make([]byte, 1))
	w.Expect(err).NotTo(HaveOccurred())
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, _ = io.Copy(io.Discard, conn) // any end counts
	}()
	return closed
}

func TestRevokedCertificateLosesItsConnections(t *testing.T) {
	w := NewWithT(t)
	ca := certtest.New(t, "ca")
	alice, bob := ca.Issue("alice"), ca.Issue("bob")
	cfg := secured(t, ca)
	cfg.Security.ClientTLS.CRLFile, cfg.Security.PeerTLS.CRLFile = ca.Revoke(), ca.Revoke()
	cfg.ListenMetricsURLs = urls("https://127.0.0.1:0")
	s := startServing(t, cfg)
	watch := func(leaf certtest.Leaf) pb.Watch_WatchClient {
		conn, err := grpc.NewClient(s.ClientAddrs()[0].String(), grpc.WithTransportCredentials(credentials.NewTLS(showing(t, ca, leaf))))
		w.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() { _ = conn.Close() })
		stream, err := pb.NewWatchClient(conn).Watch(t.Context())
		w.Expect(err).NotTo(HaveOccurred())
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}
		w.Expect(stream.Send(&pb.WatchRequest{RequestUnion: create})).To(Succeed())
		w.Expect(stream.Recv()).To(HaveField("Created", true))
		return stream
	}
	revoked, kept := watch(alice), watch(bob)
	closed := map[string]<-chan struct{}{}
	for name, port := range map[string]net.Addr{"client": s.ClientAddrs()[0], "metrics": s.MetricsAddrs()[0], "peer": s.PeerAddrs()[0]} {
		closed[name] = untilClosed(t, port, showing(t, ca, alice))
	}

	ca.Revoke(alice)
	for name, c := range closed {
		w.Eventually(c, "20s").Should(BeClosed(), name)
	}
	w.Expect(putOver(t, s.ClientAddrs()[0].String(), showing(t, ca, bob))).To(Succeed())
	w.Expect(kept.Recv()).To(HaveField("Events", HaveLen(1)))
	w.Expect(revoked.Recv()).Error().To(HaveOccurred())
}

func TestMemberDisconnectsFromARevokedPeer(t *testing.T) {
	w := NewWithT(t)
	ca := certtest.New(t, "ca")
	leaf := ca.Issue("peer")
	pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
	w.Expect(err).NotTo(HaveOccurred())
	// The peer keeps the stream open that the member asks for.
	streams := make(chan (<-chan struct{}), 1)
	peer := httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/raft/stream/message") {
			http.NotFound(out, r)
			return
		}
		select {
		case streams <- r.Context().Done():
		default:
		}
		<-r.Context().Done()
	}))
	peer.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	peer.StartTLS()
	t.Cleanup(peer.Close)
	cfg := secured(t, ca)
	cfg.Security.PeerTLS.CRLFile = ca.Revoke()
	s := startServing(t, cfg)
	_, _, err = s.Member.Reconfig.Add(t.Context(), []string{peer.URL}, true)
	w.Expect(err).NotTo(HaveOccurred())
	var closed <-chan struct{}
	w.Eventually(streams, "20s").Should(Receive(&closed))

	ca.Revoke(leaf)
	w.Eventually(closed, "3s").Should(BeClosed(), "sooner than the member gives up on a silent peer")
}
