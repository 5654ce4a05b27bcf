package clientcheck

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/internal/relay"
)

// world plays the cluster and its clients for a Checker, in simulated time. Each call has its own connection.
type world struct {
	*Checker
	time     time.Duration
	revision int64
	opened   int
	// continued are the steps that a story repeats until its end.
	continued []func()
}

func newWorld() *world {
	w := &world{revision: 1}
	w.Checker = New(func() time.Duration { return w.time }, Policy{}, 1)
	return w
}

func (w *world) wait(seconds float64) { w.time += time.Duration(seconds * float64(time.Second)) }

// fault runs the steps while a fault is active.
func (w *world) fault(steps ...func()) {
	w.wait(1)
	w.Inject(Fault{Name: "fault", Compacts: true, ExpiresTokens: true})
	for _, step := range steps {
		step()
	}
	w.Heal()
}

// verdict returns the names of the findings. A warning ends with a question mark.
func (w *world) verdict() string {
	var names []string
	for _, f := range w.Findings(10 * time.Second) {
		names = append(names, f.Name+map[bool]string{false: "?"}[f.Fails])
	}
	return strings.Join(names, " ")
}

func (w *world) header() *pb.ResponseHeader { return &pb.ResponseHeader{Revision: w.revision} }

func (w *world) commit(kind mvccpb.Event_EventType, kv *mvccpb.KeyValue) {
	w.revision++
	kv.ModRevision = w.revision
	w.Commit(0, []*mvccpb.Event{{Type: kind, Kv: kv}})
}

// client is a call.
type client struct {
	*world
	conn int
}

func (c client) event(e relay.Event) {
	e.Conn, e.Member = c.conn, "m0"
	c.Observe(e)
}

func (c client) send(m proto.Message)    { c.event(relay.Event{Kind: relay.Request, Message: m}) }
func (c client) receive(m proto.Message) { c.event(relay.Event{Kind: relay.Response, Message: m}) }
func (c client) reset()                  { c.event(relay.Event{Kind: relay.Closed}) }
func (c client) close()                  { c.event(relay.Event{Kind: relay.Closed, ByClient: true}) }
func (c client) silence()                { c.event(relay.Event{Kind: relay.Silenced}) }
func (c client) compact()                { c.receive(&pb.WatchResponse{Canceled: true, CompactRevision: 1}) }

func (c client) end(failure string) {
	c.event(relay.Event{Kind: relay.Ended, Error: failure})
	c.close()
}

func (c client) respond(m proto.Message) {
	c.receive(m)
	c.end("")
}

func (w *world) open() client {
	w.opened++
	c := client{w, w.opened}
	c.event(relay.Event{Kind: relay.Opened})
	return c
}

func (w *world) begin(method string, request proto.Message) client {
	c := w.open()
	c.event(relay.Event{Kind: relay.Began, Method: method, JSON: true})
	c.send(request)
	return c
}

// end makes a key that ends with a slash a prefix.
func end(key string) []byte {
	if dir, ok := strings.CutSuffix(key, "/"); ok {
		return []byte(dir + "0")
	}
	return nil
}

func (w *world) beginGet(key string) client {
	return w.begin("range", &pb.RangeRequest{Key: []byte(key), RangeEnd: end(key)})
}

func (w *world) get(key string) { w.beginGet(key).respond(&pb.RangeResponse{Header: w.header()}) }

func (w *world) watch(key string, revision int64, filters ...pb.WatchCreateRequest_FilterType) client {
	create := &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: end(key), StartRevision: revision, Filters: filters}
	c := w.begin(relay.Watch, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	c.receive(&pb.WatchResponse{Header: w.header(), Created: true})
	return c
}

func (w *world) put(key string, lease int64) {
	c := w.begin("put", &pb.PutRequest{Key: []byte(key), Lease: lease})
	w.commit(mvccpb.PUT, &mvccpb.KeyValue{Key: []byte(key), Lease: lease})
	c.respond(&pb.PutResponse{Header: w.header()})
}

// swap returns a conditional put of keys, and its response if it succeeds.
func swap(lease int64, keys ...string) (*pb.TxnRequest, *pb.TxnResponse) {
	request := &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(keys[0])}}}
	response := &pb.TxnResponse{Succeeded: true}
	for _, key := range keys {
		put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Lease: lease}}
		request.Success = append(request.Success, &pb.RequestOp{Request: put})
		response.Responses = append(response.Responses, new(pb.ResponseOp))
	}
	return request, response
}

func (w *world) acquire(key string, lease int64) {
	request, response := swap(lease, key)
	w.begin("txn", request).respond(response)
	w.commit(mvccpb.PUT, &mvccpb.KeyValue{Key: []byte(key), Lease: lease})
}

// hold renews a lease of 10 s once, and returns its stream.
func (w *world) hold(lease int64) client {
	c := w.begin(relay.KeepAlive, &pb.LeaseKeepAliveRequest{ID: lease})
	c.receive(&pb.LeaseKeepAliveResponse{ID: lease, TTL: 10})
	return c
}

func (w *world) expire(key string) {
	w.wait(10)
	w.commit(mvccpb.DELETE, &mvccpb.KeyValue{Key: []byte(key)})
}

// lose creates a key with lease 1, and lets a fault block its renewal.
func (w *world) lose(create func(string, int64), key string) {
	create(key, 1)
	c := w.hold(1)
	w.fault(func() { c.send(&pb.LeaseKeepAliveRequest{ID: 1}); w.expire(key) })
}
