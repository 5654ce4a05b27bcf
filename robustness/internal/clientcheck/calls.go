package clientcheck

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/robustness/internal/relay"
)

// conn is an open connection of a client.
type conn struct {
	member string
	calls  map[uint32]*call
	// silence is set once the connection is dead.
	silence *silence
	// used means that it has carried a request for keys or leases.
	used bool
	// lonePut is when its first request succeeded, if that was a put without a lease over gRPC. That is all that `etcdctl put` sends, and a
	// loop of those must not prove that the application works. So it counts only while the connection stays open.
	lonePut time.Duration
	// onlyPut is that put, until another request follows.
	onlyPut *pb.PutRequest
	// json means that its latest call uses the gateway.
	json bool
}

// call is an open request or stream.
type call struct {
	operation
	conn              *conn
	began             time.Duration
	hasDeadline, json bool
	request           proto.Message // the latest one
	// pending is what the latest request does, until it has a response. lone means that it will set conn.lonePut.
	pending []activity
	lone    bool
	// creating has the watchers of a watch stream that await their response, in order, and watchers the others by ID.
	creating []*watcher
	watchers map[int64]*watcher
}

// operation identifies a request, as far as a retry keeps it.
type operation struct{ method, key string }

func (o operation) String() string {
	if o.key == "" {
		return o.method + " request"
	}
	return o.method + " request for " + o.key
}

func (k *call) stream() bool { return k.method == relay.Watch || k.method == relay.KeepAlive }

// Observe reports an event of the relays. It ignores a client that is not an instance.
func (c *Checker) Observe(e relay.Event) {
	defer c.lock()()
	if e.Client < len(c.instances) {
		c.instances[e.Client].observe(e)
	}
}

func (c *instance) observe(e relay.Event) {
	switch n := c.conns[e.Conn]; {
	case e.Kind == relay.Opened:
		c.conns[e.Conn] = &conn{member: e.Member, calls: map[uint32]*call{}}
	case e.Kind == relay.Rejected:
		c.failed(operation{connect, e.Member}, c.now, "the member is down")
	case e.Kind == relay.Opaque:
		c.blind = "The lab could not decode all traffic: some was compressed, very large, malformed or on a WebSocket."
	case n == nil:
	case e.Kind == relay.Silenced:
		c.silenced(n)
	case e.Kind == relay.Closed:
		delete(c.conns, e.Conn)
		c.noteSeed(n)
		for _, k := range n.calls {
			c.ended(k, e)
		}
	case e.Kind == relay.Began && !strings.HasPrefix(e.Method, "/grpc."): // gRPC's own health checks
		n.json = e.JSON
		n.calls[e.Call] = &call{operation: operation{method: e.Method}, conn: n, began: c.now, hasDeadline: e.HasDeadline, json: e.JSON}
	case n.calls[e.Call] != nil:
		c.observeCall(n.calls[e.Call], e)
	}
}

func (c *instance) observeCall(k *call, e relay.Event) {
	switch e.Kind {
	case relay.Request:
		k.request = e.Message
		c.sent(k, e.Message)
	case relay.Response:
		c.received(k, e.Message)
	case relay.Dropped:
		c.responseLost(k.request, effectsOf(k.request, e.Message))
	case relay.Ended:
		delete(k.conn.calls, e.Call)
		c.ended(k, e)
	}
}

func (c *instance) sent(k *call, request proto.Message) {
	put, _ := request.(*pb.PutRequest)
	k.lone = put != nil && put.Lease == 0 && !k.json && !k.conn.used
	k.conn.used, k.conn.onlyPut = true, nil
	switch r := request.(type) {
	case *pb.WatchRequest:
		c.watchRequest(k, r)
	case *pb.LeaseKeepAliveRequest:
		k.key, k.pending = leaseName(r.ID), []activity{renewals}
		c.renewing(r.ID)
	case *pb.LeaseRevokeRequest:
		k.key = leaseName(r.ID)
		c.revoking(c.lease(r.ID))
	default:
		for op, conditions := range operations(request) {
			if k.key == "" {
				k.key = quote(string(op.GetKey()))
			}
			c.requested(op, conditions)
		}
		c.noteGuards(request)
		k.pending = activitiesOf(request)
	}
	if k.conn.silence != nil {
		c.thwarted(k.conn.deadCause(), k.pending...)
	}
}

func (c *instance) received(k *call, response proto.Message) {
	watch, _ := response.(*pb.WatchResponse)
	renewal, _ := response.(*pb.LeaseKeepAliveResponse)
	switch {
	case watch.GetCanceled(), renewal != nil && renewal.TTL <= 0:
	case k.lone:
		c.served, k.conn.lonePut = true, c.now
		k.conn.onlyPut, _ = k.request.(*pb.PutRequest)
	default:
		c.served, c.routine.began, c.routine.succeeded = true, cmp.Or(c.routine.began, c.now), c.now
	}
	k.pending = nil
	switch r := response.(type) {
	case *pb.WatchResponse:
		c.watchResponse(k, r)
	case *pb.LeaseKeepAliveResponse:
		c.renewed(r)
	case *pb.LeaseGrantResponse:
		c.lease(r.ID).extend(c.now, r.TTL)
	default:
		e := effectsOf(k.request, response)
		for keys, revision := range e.reads {
			c.store.addRead(keys, read{revision, c.now})
		}
		c.acknowledged(k.request, e)
		c.completed(k.request, e)
		c.checkTenures(k, e)
	}
}

// ended handles the end of a call, or of its connection.
func (c *instance) ended(k *call, e relay.Event) {
	reason := errorMessage(e.Error)
	why := cause{what: "lost its connection to " + k.conn.member, fault: c.faultAt(c.now)}
	switch s := k.conn.silence; {
	case reason != "":
		why = c.causeOf(reason)
	case s != nil:
		why.fault = s.fault
	case e.ByClient:
		why.what = "timed out on " + k.conn.member
	}
	if k.conn.silence == nil { // Otherwise it has failed already.
		c.thwarted(why, k.pending...)
	}
	switch {
	case e.ByClient:
		c.abandoned(k)
		for _, w := range k.allWatchers() {
			c.closeWatcher(w)
		}
		return
	case reason != "":
		c.failed(k.operation, k.began, reason)
	case e.Kind == relay.Ended && !k.stream():
		c.succeeded(k.operation)
	}
	for _, w := range k.allWatchers() {
		c.breakWatcher(w, why)
	}
}

// errorMessage returns the message of a gRPC error, or of the gateway's JSON for it.
func errorMessage(failure string) string {
	var body struct {
		Message string
		Error   struct{ Message string } // in a stream
	}
	if i := strings.IndexByte(failure, '{'); i >= 0 {
		_ = json.Unmarshal([]byte(failure[i:]), &body) // It fills the fields that have the expected type.
	}
	if message := body.Message + body.Error.Message; message != "" {
		failure = message
	}
	if _, description, ok := strings.Cut(failure, " desc = "); ok {
		failure = description
	}
	return fmt.Sprintf("%.120s", strings.TrimSpace(failure))
}
