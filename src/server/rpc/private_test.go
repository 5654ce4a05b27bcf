package rpc

import (
	"context"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
)

func TestGRPCVersion(t *testing.T) {
	const reviewed = "1.86.0"
	if grpc.Version != reviewed {
		t.Errorf("gRPC is at %s, but its private parts were reviewed at %s; follow CONTRIBUTING.md, and update this test", grpc.Version, reviewed)
	}
}

// publicOnly hides the private methods of the transport's stream, as a later gRPC might.
type publicOnly struct{ grpc.ServerStream }

func (s publicOnly) Context() context.Context {
	ctx := s.ServerStream.Context()
	return grpc.NewContextWithServerTransportStream(ctx, struct{ grpc.ServerTransportStream }{grpc.ServerTransportStreamFromContext(ctx)})
}

func TestMemberWarnsOnceIfGRPCLacksItsPrivateParts(t *testing.T) {
	m := readyMember(t, nil)
	hide := grpc.StreamInterceptor(func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		return handler(server, publicOnly{s})
	})
	for name, c := range map[string]struct {
		additional []grpc.ServerOption
		warnings   int
	}{
		"reviewed gRPC": {},
		"changed gRPC":  {additional: []grpc.ServerOption{hide}, warnings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := NewWithT(t)
			core, logs := observer.New(zap.WarnLevel)
			s := serveMember(t, m, Options{Logger: zap.New(core), Additional: c.additional})
			for range 2 {
				chunks, err := s.kv.RangeStream(t.Context(), &pb.RangeRequest{Key: key})
				w.Expect(err).NotTo(HaveOccurred())
				w.Expect(chunks.Recv()).NotTo(BeNil())
			}
			w.Expect(logs.FilterMessageSnippet("exact memory accounting").Len()).To(Equal(c.warnings))
		})
	}
}

func TestGatewaysDirectCallsCauseNoWarningAboutGRPC(t *testing.T) {
	w := NewWithT(t)
	core, logs := observer.New(zap.WarnLevel)
	server, shortcut := NewServer(readyMember(t, nil), Options{Logger: zap.New(core)})
	conn := connectAsGateway(t, server)
	conn.Connect()
	notDirect := func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error { return errBroken }
	w.Eventually(func() error {
		return shortcut(t.Context(), pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: key}, new(pb.RangeResponse), conn, notDirect)
	}, "30s").Should(Succeed())
	w.Expect(logs.FilterMessageSnippet("exact memory accounting").All()).To(BeEmpty())
}
