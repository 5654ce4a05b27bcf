package greedy

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
)

// fake is a server whose responses a test scripts. A nil function succeeds.
type fake struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	list    func(context.Context) error // handles reads of more than one key
	put     func(context.Context, *pb.PutRequest) error
	expired bool
}

const responseBytes = 1 << 20

func (f *fake) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if len(r.RangeEnd) == 0 || f.list == nil {
		return &pb.RangeResponse{}, nil
	}
	return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Value: make([]byte, responseBytes)}}}, f.list(ctx)
}

func (f *fake) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if f.put == nil {
		return &pb.PutResponse{}, nil
	}
	return &pb.PutResponse{}, f.put(ctx, r)
}

func (f *fake) LeaseGrant(context.Context, *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	return &pb.LeaseGrantResponse{ID: 1, TTL: 5}, nil
}

func (f *fake) LeaseKeepAlive(s pb.Lease_LeaseKeepAliveServer) error {
	if f.expired {
		return s.Send(&pb.LeaseKeepAliveResponse{ID: 1})
	}
	return s.Send(&pb.LeaseKeepAliveResponse{ID: 1, TTL: 5})
}

func (f *fake) start(t *testing.T, options ...grpc.ServerOption) Options {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(options...)
	pb.RegisterKVServer(server, f)
	pb.RegisterLeaseServer(server, f)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return Options{Endpoint: l.Addr().String(), Store: Store{Keys: 8}, Duration: time.Minute}
}

// once returns a load whose clients stop after one response.
func once(name string, clients int) Load {
	l := Find(name).WithClients(clients)
	l.Requests = 1
	return l
}

func TestOutcomes(t *testing.T) {
	for name, test := range map[string]struct {
		first error // later requests succeed
		want  Counts
	}{
		"success":  {nil, Counts{Served: 1, Finished: 1}},
		"overload": {rpctypes.ErrGRPCRequestTooManyRequests, Counts{Served: 1, Finished: 1, Retried: 1}},
		"too big":  {status.Error(codes.ResourceExhausted, "a response of 5 GB exceeds the memory limit"), Counts{Refused: 1}},
		"quota":    {rpctypes.ErrGRPCNoSpace, Counts{Served: 1, Finished: 1, Failed: 1, FirstError: rpctypes.ErrGRPCNoSpace.Error()}},
		"other":    {errors.New("100% broken"), Counts{Served: 1, Finished: 1, Failed: 1, FirstError: "rpc error: code = Unknown desc = 100% broken"}},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			var calls atomic.Int64
			f := &fake{list: func(context.Context) error {
				if calls.Add(1) == 1 {
					return test.first
				}
				return nil
			}}
			result, err := Run(t.Context(), f.start(t), once("list", 1))
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(result.Greedy.Bytes / responseBytes).To(Equal(test.want.Finished))
			test.want.Clients, test.want.Bytes = 1, result.Greedy.Bytes
			g.Expect(result.Greedy).To(Equal(test.want))
			g.Expect(result.Polite.Errors + result.Shared.Errors).To(BeZero())
			g.Expect(result.Polite.LostLease).To(BeFalse())
		})
	}
}

func TestPoliteClientsReportErrorsAndLostLeases(t *testing.T) {
	g := NewWithT(t)
	f := &fake{expired: true, put: func(context.Context, *pb.PutRequest) error { return rpctypes.ErrGRPCRequestTooManyRequests }}
	result, err := Run(t.Context(), f.start(t), once("list", 1))
	g.Expect(err).NotTo(HaveOccurred())
	for _, p := range []Polite{result.Polite, result.Shared} {
		g.Expect(p.Errors).To(BeNumerically(">", 0))
		g.Expect(p.FirstError).To(MatchRegexp("^put: .*too many requests"))
		g.Expect(p.LostLease).To(BeTrue())
	}
}

// The requests exceed the server's flow-control windows, and the clients of a connection exceed its stream limit.
func TestLargePutsAndSharedConnections(t *testing.T) {
	g := NewWithT(t)
	var mu sync.Mutex
	large, small := map[string]int{}, map[string]string{}
	f := &fake{put: func(ctx context.Context, r *pb.PutRequest) error {
		from, _ := peer.FromContext(ctx)
		mu.Lock()
		defer mu.Unlock()
		if len(r.Value) == 1_400_000 {
			large[from.Addr.String()]++
		} else {
			small[string(r.Key)] = from.Addr.String()
		}
		return nil
	}}
	result, err := Run(t.Context(), f.start(t, grpc.MaxConcurrentStreams(3)), once("big-put", 10))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Greedy).To(And(HaveField("Served", int64(10)), HaveField("Retried", int64(0)), HaveField("Failed", int64(0))))
	g.Expect(large).To(Equal(map[string]int{small[Prefix+"shared"]: 10}))
	g.Expect(small[Prefix+"polite"]).NotTo(Equal(small[Prefix+"shared"]))
}

func TestUnreadStreamsStall(t *testing.T) {
	g := NewWithT(t)
	o := (&fake{list: func(context.Context) error { return nil }}).start(t)
	var counted tally
	ch := newChannel(t.Context(), o.Endpoint, &counted)
	go ch.call(t.Context(), Find("unread").requests(o.Store)[0])
	g.Eventually(counted.stalled.Load).WithTimeout(time.Minute).Should(BeEquivalentTo(1))

	// The connection still carries other calls, and the stalled one receives nothing more meanwhile.
	body, err := ch.call(t.Context(), newRequest(pb.KV_Range_FullMethodName, everything(o.Store), discard))
	g.Expect(body, err).To(BeEmpty())
	g.Expect(counted.bytes.Load()).To(BeNumerically("~", initialWindowBytes+responseBytes, 100))
}

func TestGatewayErrors(t *testing.T) {
	for body, want := range map[string]outcome{
		`{"code":8,"message":"etcdserver: too many requests"}`:       overloaded,
		`{"code":8,"message":"a response exceeds the memory limit"}`: refused,
		`not JSON`: failed,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = io.WriteString(w, body)
		}))
		r := &run{Options: Options{Endpoint: server.Listener.Addr().String()}}
		if got, err := gatewayRanges(everything)(r)(t.Context()); got != want {
			t.Errorf("%s: outcome %d (%v), want %d", body, got, err, want)
		}
		server.Close()
	}
}
