package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
)

// shown is the context of a request over a connection with the certificate of a user.
func shown(ctx context.Context, user string) context.Context {
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: user}}
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf}}}
	return peer.NewContext(ctx, &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
}

// repeat calls fn again and again until the function that it returns is called, which returns the first error.
func repeat(fn func(n int) error) (stop func() error) {
	done, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		for n := 0; ; n++ {
			select {
			case <-done:
				ended <- nil
				return
			default:
			}
			if err := fn(n); err != nil {
				ended <- err
				return
			}
		}
	}()
	return func() error { close(done); return <-ended }
}

// TestCertificatesWhileUsersChange: requests of a user who is known by a certificate do not mind that others come and go.
func TestCertificatesWhileUsersChange(t *testing.T) {
	w := NewWithT(t)
	g := guard(t)
	who := identity{m: g.m, certificates: true}
	kv, leases := &kvServer{identity: who}, &leaseServer{identity: who}
	asRoot := metadata.AppendToOutgoingContext(context.WithoutCancel(t.Context()), "token", g.tokens[root])
	users := pb.NewAuthClient(g.conn)
	stop := repeat(func(n int) error {
		name := fmt.Sprint("guest", n)
		_, err := users.UserAdd(asRoot, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}})
		if err == nil {
			_, err = users.UserDelete(asRoot, &pb.AuthUserDeleteRequest{Name: name})
		}
		return err
	})
	ctx, key := shown(t.Context(), limited), []byte("e")
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	for range 100 {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: key})
		w.Expect(err).NotTo(HaveOccurred())
		_, err = kv.Range(ctx, &pb.RangeRequest{Key: key})
		w.Expect(err).NotTo(HaveOccurred())
		_, err = kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{put}})
		w.Expect(err).NotTo(HaveOccurred())
		_, err = kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{read}})
		w.Expect(err).NotTo(HaveOccurred())
		lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 600})
		w.Expect(err).NotTo(HaveOccurred())
		_, err = kv.Put(ctx, &pb.PutRequest{Key: key, Lease: lease.ID})
		w.Expect(err).NotTo(HaveOccurred())
		_, err = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID})
		w.Expect(err).NotTo(HaveOccurred())
		_, err = kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key})
		w.Expect(err).NotTo(HaveOccurred())
	}
	w.Expect(stop()).To(Succeed())
}

// TestAuthenticationIsEnabledMeanwhile: a request that was sent before has a sender all the same.
func TestAuthenticationIsEnabledMeanwhile(t *testing.T) {
	w := NewWithT(t)
	g := guard(t)
	kv := &kvServer{identity: identity{m: g.m, certificates: true}}
	auth := &authServer{identity: identity{m: g.m, certificates: true}}
	ctx, asRoot := shown(t.Context(), limited), shown(t.Context(), root)
	for range 20 {
		_, err := auth.AuthDisable(asRoot, &pb.AuthDisableRequest{})
		w.Expect(err).NotTo(HaveOccurred())
		stop := repeat(func(int) error {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("e")})
			return err
		})
		_, err = auth.AuthEnable(asRoot, &pb.AuthEnableRequest{})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(stop()).To(Succeed())
	}
}

// hookedStream calls sent instead of sending a response.
type hookedStream struct {
	grpc.ServerStreamingServer[pb.RangeStreamResponse]
	ctx  context.Context
	sent func()
}

func (s hookedStream) Context() context.Context { return s.ctx }

func (s hookedStream) SendMsg(any) error {
	s.sent()
	return nil
}

func TestRangeStreamOfACertificateUserSurvivesAuthChanges(t *testing.T) {
	w := NewWithT(t)
	g := guard(t)
	kv, ctx := &kvServer{identity: identity{m: g.m, certificates: true}}, shown(t.Context(), "root")
	for i := range firstChunkKeys + 1 {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "k", i)})
		w.Expect(err).NotTo(HaveOccurred())
	}
	asRoot, parts := metadata.AppendToOutgoingContext(t.Context(), "token", g.tokens[root]), 0
	stream := hookedStream{ctx: ctx, sent: func() {
		parts++
		_, err := pb.NewAuthClient(g.conn).RoleAdd(asRoot, &pb.AuthRoleAddRequest{Name: fmt.Sprint("new", parts)})
		w.Expect(err).NotTo(HaveOccurred())
	}}
	w.Expect(kv.RangeStream(&pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, stream)).To(Succeed())
	w.Expect(parts).To(BeNumerically(">", 1))
}
