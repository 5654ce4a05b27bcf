package embed

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
)

// stopSlowly begins to stop a server, and returns when a call has delayed that for longer than an endless one could.
func stopSlowly(w *WithT, s *Server) {
	w.Eventually(s.finishingCalls, "30s").Should(BeTrue())
	go s.Stop()
	w.Eventually(s.StopDelay, "30s").Should(BeNumerically(">", stopTimeout))
}

// Fault 184.
func TestSlowReaderFinishesDuringStop(t *testing.T) {
	for method, c := range map[string]struct{ request, response any }{
		pb.Maintenance_Snapshot_FullMethodName: {new(pb.SnapshotRequest), new(pb.SnapshotResponse)},
		pb.KV_Range_FullMethodName:             {&pb.RangeRequest{Key: largePut.Key}, new(pb.RangeResponse)},
		pb.KV_RangeStream_FullMethodName:       {&pb.RangeRequest{Key: largePut.Key}, new(pb.RangeStreamResponse)},
	} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			w, s := NewWithT(t), startServing(t, settings(t))
			conn, err := grpc.NewClient(s.ClientAddrs()[0].String(),
				grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
			w.Expect(err).NotTo(HaveOccurred())
			defer conn.Close()
			w.Expect(pb.NewKVClient(conn).Put(t.Context(), largePut)).NotTo(BeNil())
			stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(stream.SendMsg(c.request)).To(Succeed())
			w.Expect(stream.Header()).NotTo(BeNil())
			w.Eventually(s.Member.Budget.HasFiniteCalls, "30s").WithArguments(false).Should(BeTrue(), "the call needs no quorum")
			stopSlowly(w, s)
			for err == nil {
				err = stream.RecvMsg(c.response)
			}
			w.Expect(err).To(Equal(io.EOF))
		})
	}
}

func TestSlowWriterFinishesDuringStop(t *testing.T) {
	for _, c := range []struct {
		path, contentType, grpcStatus string
		body                          io.Reader
	}{
		{pb.KV_Put_FullMethodName, "application/grpc", "0", framed(largePut)},
		{"/v3/kv/put", "application/json", "", strings.NewReader(largeJSONPut)},
	} {
		t.Run(c.contentType, func(t *testing.T) {
			t.Parallel()
			b, result := startBalancer(t, 0), make(chan string, 1)
			b.expectHealthy()
			body, send := io.Pipe()
			go func() {
				if response, err := b.client.Post(b.base+c.path, c.contentType, body); err != nil {
					result <- err.Error()
				} else {
					result <- response.Status + grpcStatusOf(response)
				}
			}()
			b.Eventually(b.s.Member.Budget.Clients, "60s").ShouldNot(BeEmpty())
			stopSlowly(b.WithT, b.s)
			_, err := io.Copy(send, c.body)
			_ = send.CloseWithError(err)
			b.Expect(<-result).To(Equal("200 OK" + c.grpcStatus))
		})
	}
}

func TestStalledCallDelaysStopByTheRequestTimeout(t *testing.T) {
	t.Parallel()
	w, cfg := NewWithT(t), settings(t)
	cfg.Raft.HeartbeatInterval, cfg.Raft.ElectionTimeout = 10*time.Millisecond, 100*time.Millisecond
	s := startServing(t, cfg)
	w.Expect(io.WriteString(dial(t, s.ClientAddrs()[0]), "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n")).NotTo(BeZero())
	stopSlowly(w, s)
	w.Eventually(s.stopped, "30s").Should(BeClosed())
	w.Expect(s.StopDelay()).To(Equal(cfg.RequestTimeout()))
}

func TestEndlessCallsDoNotDelayStop(t *testing.T) {
	t.Parallel()
	w, s, name := NewWithT(t), startServing(t, settings(t)), []byte("x")
	address := s.ClientAddrs()[0].String()
	conn := connect(t, address)
	w.Expect(v3lockpb.NewLockClient(conn).Lock(t.Context(), &v3lockpb.LockRequest{Name: name})).NotTo(BeNil())
	calls := map[string]any{
		pb.Watch_Watch_FullMethodName:                 new(pb.WatchRequest),
		pb.Lease_LeaseKeepAlive_FullMethodName:        new(pb.LeaseKeepAliveRequest),
		v3lockpb.Lock_Lock_FullMethodName:             &v3lockpb.LockRequest{Name: name},
		v3electionpb.Election_Campaign_FullMethodName: &v3electionpb.CampaignRequest{Name: name},
		v3electionpb.Election_Observe_FullMethodName:  &v3electionpb.LeaderRequest{Name: name},
		healthpb.Health_Watch_FullMethodName:          new(healthpb.HealthCheckRequest),
	}
	for method, request := range calls {
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: strings.HasPrefix(method, "/etcdserverpb.")}, method)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(stream.SendMsg(request)).To(Succeed())
	}
	paths := []string{"/v3beta/watch", "/v3/lock/lock", "/v3/election/campaign", "/v3/election/observe"}
	for _, path := range paths {
		go func() {
			body := strings.NewReader(`{"name":"eA==","create_request":{"key":"eA=="}}`)
			if response, err := http.Post("http://"+address+path, "application/json", body); err == nil {
				grpcStatusOf(response)
			}
		}()
	}
	idle, _, err := websocket.Dial(t.Context(), "ws://"+address+"/v3/lease/keepalive", nil)
	w.Expect(err).NotTo(HaveOccurred())
	defer idle.CloseNow()
	dial(t, s.ClientAddrs()[0])
	w.Eventually(func() (open int) {
		for _, client := range s.Member.Budget.Clients() {
			open += client.Calls
		}
		return open
	}, "30s").Should(Equal(len(calls) + len(paths) + 1))
	w.Eventually(s.finishingCalls, "30s").Should(BeFalse())
	s.Stop()
	w.Expect(s.StopDelay()).To(BeZero())
}
