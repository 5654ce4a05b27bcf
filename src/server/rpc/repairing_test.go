package rpc

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"
)

func TestDamageNamesNoFileAndIsNoRejection(t *testing.T) {
	w := NewWithT(t)
	s := status.Convert(toWire(fmt.Errorf("range: %w", damage.In("/secret/db", damage.Errorf(damage.Database, "wrong checksum")))))
	w.Expect(s.Code()).To(Equal(codes.Unavailable))
	w.Expect(s.Message()).To(And(HavePrefix("etcdserver: "), Not(ContainSubstring("secret")), Not(HavePrefix(rpctypes.RepairingText))))
}

func TestRepairingServerLetsEtcdClientsResendWrites(t *testing.T) {
	w := NewWithT(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	w.Expect(err).NotTo(HaveOccurred())
	server := NewRepairingServer(func() error { return errors.New("the reason") }, Options{})
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	reason := status.Error(codes.Unavailable, "the reason")
	for _, c := range []struct {
		agent    string
		metadata []string
		write    error
	}{
		{"", []string{rpctypes.MetadataClientAPIVersionKey, "3.7"}, errNotSent},
		{rpctypes.UserAgent, []string{rpctypes.MetadataClientAPIVersionKey, "3.7"}, reason},
		{rpctypes.UserAgent, []string{rpctypes.MetadataRedirectKey, "false"}, reason},
		{"grpc-python", nil, reason},
	} {
		conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUserAgent(c.agent))
		w.Expect(err).NotTo(HaveOccurred())
		kv, ctx := pb.NewKVClient(conn), metadata.AppendToOutgoingContext(t.Context(), c.metadata...)
		_, err = kv.Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 1<<20)})
		w.Expect(err).To(MatchError(c.write), c.agent)
		_, err = kv.Range(ctx, &pb.RangeRequest{Key: []byte("k")})
		w.Expect(err).To(MatchError(reason), "a read is retried after any such error")
		_, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		w.Expect(err).To(MatchError(reason), c.agent)
		w.Expect(conn.Close()).To(Succeed())
	}
}

func TestRepairingServerIsNotServingAndWaitsForNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, conn := NewWithT(t), connect(t, NewRepairingServer(func() error { return errBroken }, Options{}))
		w.Expect(healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{})).To(
			HaveField("Status", healthpb.HealthCheckResponse_NOT_SERVING))
		silent, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, pb.KV_Put_FullMethodName)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(silent.RecvMsg(new(pb.PutResponse))).To(MatchError(status.Error(codes.Unavailable, errBroken.Error())))
	})
}
