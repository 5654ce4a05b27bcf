package rpc

import (
	"context"
	"crypto/tls"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

func TestOptionsTakeEffect(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		core, logs := observer.New(zap.WarnLevel)
		traced := new(payloads)
		sleepy := func(_ any, ctx context.Context, _ func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			return intercept(ctx, nil, &grpc.UnaryServerInfo{FullMethod: "/embedder/Sleep"}, func(context.Context, any) (any, error) {
				time.Sleep(2 * time.Second)
				return nil, errBroken
			})
		}
		service := &grpc.ServiceDesc{ServiceName: "embedder", Methods: []grpc.MethodDesc{{MethodName: "Sleep", Handler: sleepy}}}
		for limit, slow := range map[time.Duration]int{0: 0, time.Second: 1, 2 * time.Second: 0} {
			o := Options{Meter: NewMeter(false), Logger: zap.New(core), SlowAfter: limit, Tracing: traced}
			o.Register = func(server *grpc.Server) { server.RegisterService(service, nil) }
			conn := serveInMemory(t, s.m, o).conn
			w.Expect(conn.Invoke(t.Context(), "/embedder/Sleep", putting("k"), new(pb.PutResponse))).To(MatchError(errBroken))
			w.Expect(o.Meter.methods["/embedder/Sleep"].Started.Load()).To(BeEquivalentTo(1))
			lines := logs.TakeAll()
			w.Expect(lines).To(HaveLen(slow), "with a limit of %v", limit)
			for _, line := range lines {
				w.Expect(line.ContextMap()).To(And(
					HaveKeyWithValue("remote", HavePrefix(clientHost)), HaveKeyWithValue("error", errBroken.Error())))
			}
		}
		w.Expect(traced.calls.Load()).To(BeEquivalentTo(3))

		refusing := Options{Credentials: credentials.NewTLS(new(tls.Config))}
		w.Expect(serveInMemory(t, s.m, refusing).kv.Put(t.Context(), putting("k"))).Error().To(HaveOccurred(), "without TLS")
	})
}

func TestGatewayGetsNoShortcutIfGRPCMustSeeEveryCall(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		for i, o := range []Options{{MaxConcurrentStreams: 1}, {Tracing: new(payloads)}, paths["standard"]} {
			server, shortcut := NewServer(s.m, o)
			server.Stop()
			w.Expect(shortcut).To(BeNil(), "options %d", i)
		}
	})
}

func TestMemberThatCannotServeMovesEtcdClients(t *testing.T) {
	for _, redirects := range []bool{true, false} {
		simulate(t, func(t *testing.T, w *WithT, s *served) {
			o := Options{Meter: NewMeter(false), NoRedirects: !redirects}
			s = serveInMemory(t, s.m, o)
			begun := time.Now()
			ctx, cancel := context.WithTimeout(asEtcdClient(t.Context()), 30*time.Second)
			defer cancel()
			c := s.watches(ctx, t)
			w.Expect(c.create(&pb.WatchCreateRequest{Key: key})).Error().To(Succeed())
			s.loseQuorum(t)
			list, err := s.kv.RangeStream(ctx, &pb.RangeRequest{Key: key})
			w.Expect(err).NotTo(HaveOccurred())
			_, listed := list.Recv()
			for err == nil {
				_, err = c.Recv()
			}
			w.Expect(listed).To(MatchError(rpctypes.ErrGRPCTimeout), "no client would retry a streamed list")
			if !redirects {
				w.Expect(time.Since(begun)).To(Equal(30*time.Second), "the watch lasts as long as its client wants")
				return
			}
			w.Expect(err).To(MatchError(errNotSent))
			o.Meter.CountRedirect()
			counts := map[string]uint64{}
			o.Meter.Redirects(func(reason string, n uint64) { counts[reason] = n })
			w.Expect(counts).To(Equal(map[string]uint64{"no_leader": 1, "not_serving": 1, "disk_stalled": 0, "behind": 0}))
		})
	}
}

func TestWriteOfQuoinsClientIsHeldBackWithoutALeader(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.loseQuorum(t)
		w.Expect(s.kv.Put(t.Context(), putting("k"))).Error().To(MatchError(rpctypes.ErrGRPCTimeout), "another client")
		own := serveInMemory(t, s.m, Options{}, grpc.WithUserAgent(rpctypes.UserAgent))
		w.Expect(own.kv.Put(t.Context(), putting("k"))).Error().To(MatchError(errHeldBack))
	})
}

func asEtcdClient(ctx context.Context, pairs ...string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, append(pairs, rpctypes.MetadataClientAPIVersionKey, "3.7")...)
}
