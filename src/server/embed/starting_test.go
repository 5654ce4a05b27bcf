package embed

import (
	"crypto/tls"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"

	"quoin.dev/server/config"
)

func TestMemberWithoutAQuorumTakesOnlyOperatorsUntilItHasJoined(t *testing.T) {
	t.Parallel()
	w, ca := NewWithT(t), certtest.New(t, "ca")
	peers, leaf := []string{"http://" + testkit.UnusedAddr(t), "http://" + testkit.UnusedAddr(t)}, ca.Issue("server")
	launch := func(name, peer string) *Server {
		cfg := settings(t)
		cfg.Name, cfg.Cluster.InitialCluster = name, "m0="+peers[0]+",m1="+peers[1]
		cfg.ListenPeerURLs, cfg.Cluster.InitialAdvertisePeerURLs = urls(peer), urls(peer)
		cfg.ListenClientURLs = urls("http://127.0.0.1:0", "https://127.0.0.1:0")
		cfg.Security.ClientTLS = config.TLSFiles{CertFile: leaf.Cert, KeyFile: leaf.Key}
		return start(t, cfg)
	}
	s := launch("m0", peers[0])
	w.Eventually(s.Serving(), "30s").Should(BeClosed())

	var held []*grpc.ClientConn
	for i, secure := range []*tls.Config{nil, trusting(t, ca)} {
		address, scheme, creds := s.ClientAddrs()[i].String(), "http://", insecure.NewCredentials()
		if secure != nil {
			scheme, creds = "https://", credentials.NewTLS(secure)
		}
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(creds))
		w.Expect(err).NotTo(HaveOccurred())
		defer conn.Close()
		conn.Connect()
		held = append(held, conn)

		operator, err := client.New(client.Config{Endpoints: []string{scheme + address}, TLS: secure})
		w.Expect(err).NotTo(HaveOccurred())
		defer operator.Close()
		w.Expect(operator.Status(t.Context(), scheme+address)).Error().NotTo(HaveOccurred())
		w.Expect(getOver(t, address, secure)).To(Succeed())
		w.Consistently(conn.GetState, "300ms").Should(Equal(connectivity.Connecting), scheme)
	}

	launch("m1", peers[1])
	for _, conn := range held {
		w.Expect(pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k")}, grpc.WaitForReady(true))).Error().To(Succeed())
	}
}
