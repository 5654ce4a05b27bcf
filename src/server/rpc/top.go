package rpc

import (
	"context"
	"math"
	"net"
	"net/netip"
	"path"
	"reflect"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/internal/limits/usage"
)

// top attributes requests to clients and keys, and serves the result as usagepb.Usage.
type top struct {
	usagepb.UnimplementedUsageServer
	who     identity
	tracker *usage.Tracker
	space   usage.SpaceCache

	mu      sync.Mutex // guards watches
	watches map[grpc.ServerTransportStream]watchedStream
}

// watchedStream is an open watch stream. Its client is identified once, because the stream may outlive its token, and a lookup
// renews the token.
type watchedStream struct {
	stream *watch.Stream
	client usage.Client
	port   uint16
}

func newTop(who identity) *top {
	who.audited = false
	return &top{who: who, tracker: usage.New(), watches: map[grpc.ServerTransportStream]watchedStream{}}
}

func (t *top) register(s grpc.ServiceRegistrar) {
	usagepb.RegisterUsageServer(s, t)
	usagepb.RegisterRepairServer(s, repairs{acknowledge: t.who.m.Repairs.Acknowledge})
}

// observe accounts for a unary call, whose response is nil if it failed, or for messages of a stream. On a stream, a call with a
// request and no response counts as a request; a call with both attributes the response to the request's keys. observe keeps no
// reference to its arguments.
func (t *top) observe(ctx context.Context, method string, request, response any, bytesIn, bytesOut int, took time.Duration, memoryBytes int64) {
	if t == nil { // a proxy does not track usage
		return
	}
	stream := false
	switch method {
	case usagepb.Usage_Top_FullMethodName, usagepb.Usage_Space_FullMethodName:
		return
	case v3lockpb.Lock_Lock_FullMethodName, v3electionpb.Election_Campaign_FullMethodName:
		took = 0 // they wait for other clients
	case pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName, v3electionpb.Election_Observe_FullMethodName,
		healthpb.Health_Watch_FullMethodName:
		stream, took = true, 0
	case pb.KV_RangeStream_FullMethodName, pb.Maintenance_Snapshot_FullMethodName:
		stream = true
	}
	weight := t.tracker.Sample(max(int64(bytesIn+bytesOut), memoryBytes), took)
	if weight == 0 {
		return
	}
	r := usage.Request{Method: shortName(method), Cost: usage.Cost{
		ReceivedBytes: float64(bytesIn), SentBytes: float64(bytesOut), Seconds: took.Seconds(), PeakMemoryBytes: float64(memoryBytes),
	}}
	if !stream || request != nil && response == nil {
		r.Cost.Requests = 1
	}
	if !stream && isNil(response) {
		r.Cost.Errors = 1
	}
	r.Key, r.End = keysOf(request)
	r.Client, r.Port = t.clientOf(ctx, method)
	t.tracker.Record(&r, weight)
}

// shortName removes the service from a method, but keeps health checks apart from watches of keys.
func shortName(method string) string {
	service, name := path.Split(method)
	if strings.Trim(service, "/") == healthpb.Health_ServiceDesc.ServiceName {
		return "Health" + name
	}
	return name
}

// isNil also recognizes the nil pointer that a generated handler returns with an error.
func isNil(response any) bool {
	v := reflect.ValueOf(response)
	return !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil()
}

// watching lists a watch stream until done is called. ctx is the stream's context.
func (t *top) watching(ctx context.Context, s *watch.Stream) (done func()) {
	w := watchedStream{stream: s}
	w.client, w.port = t.identify(ctx)
	id := grpc.ServerTransportStreamFromContext(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watches[id] = w
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.watches, id)
	}
}

func (t *top) clientOf(ctx context.Context, method string) (_ usage.Client, port uint16) {
	if method == pb.Watch_Watch_FullMethodName {
		t.mu.Lock()
		w, ok := t.watches[grpc.ServerTransportStreamFromContext(ctx)]
		t.mu.Unlock()
		if ok {
			return w.client, w.port
		}
	}
	now, cancel := context.WithCancel(ctx)
	cancel() // do not wait for the entry of an unknown token
	return t.identify(now)
}

// identify returns the client of a call. A call with an invalid token has no user.
func (t *top) identify(ctx context.Context) (c usage.Client, port uint16) {
	who, _ := t.who.caller(ctx)
	c = usage.Client{User: who.User, Certificate: commonName(ctx)}
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return c, 0
	}
	if c.Address, port = hostOf(p.Addr); c.Address == gatewayHost {
		// The gateway appends its client's address. Earlier entries come from the client and cannot be trusted.
		forwarded := strings.Join(metadata.ValueFromIncomingContext(ctx, "x-forwarded-for"), ",")
		if ip, err := netip.ParseAddr(strings.TrimSpace(forwarded[strings.LastIndexByte(forwarded, ',')+1:])); err == nil {
			c.Address = ip.Unmap().String()
		}
	}
	return c, port
}

// gatewayHost stands for the JSON gateway's in-memory connection.
const gatewayHost = "gateway"

// hostOf splits the remote address of a connection.
func hostOf(a net.Addr) (host string, port uint16) {
	switch a.Network() {
	case "unix":
		return "unix", 0
	case gatewayNetwork:
		return gatewayHost, 0
	case "pipe", "memory":
		return "embedded", 0
	}
	address, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return a.String(), 0
	}
	return address.Addr().Unmap().String(), address.Port()
}

// keysOf returns the key or range to which a request is attributed, or nil.
func keysOf(request any) (key, end []byte) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.GetKey(), r.GetRangeEnd()
	case *pb.PutRequest:
		return r.GetKey(), nil
	case *pb.DeleteRangeRequest:
		return r.GetKey(), r.GetRangeEnd()
	case *pb.TxnRequest:
		var heaviest heaviestOp
		heaviest.visit(r)
		return heaviest.key, heaviest.end
	case *pb.WatchRequest:
		return r.GetCreateRequest().GetKey(), r.GetCreateRequest().GetRangeEnd()
	case interface{ GetName() []byte }: // locks and elections
		return r.GetName(), nil
	}
	return nil, nil
}

// heaviestOp guesses what a transaction's cost comes from: its first range of several keys, or else its largest put, or else its
// first key.
type heaviestOp struct {
	key, end []byte
	rank     int
}

func (h *heaviestOp) visit(r *pb.TxnRequest) {
	for _, branch := range [...][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range branch {
			switch o := op.GetRequest().(type) {
			case *pb.RequestOp_RequestRange:
				h.offer(o.RequestRange.GetKey(), o.RequestRange.GetRangeEnd(), 0)
			case *pb.RequestOp_RequestPut:
				h.offer(o.RequestPut.GetKey(), nil, len(o.RequestPut.GetValue()))
			case *pb.RequestOp_RequestDeleteRange:
				h.offer(o.RequestDeleteRange.GetKey(), o.RequestDeleteRange.GetRangeEnd(), 0)
			case *pb.RequestOp_RequestTxn:
				h.visit(o.RequestTxn)
			}
		}
	}
	for _, c := range r.GetCompare() {
		h.offer(c.GetKey(), c.GetRangeEnd(), 0)
	}
}

func (h *heaviestOp) offer(key, end []byte, valueBytes int) {
	rank := 1 + valueBytes
	if len(end) > 0 {
		rank = math.MaxInt
	}
	if rank > h.rank {
		*h = heaviestOp{key, end, rank}
	}
}
