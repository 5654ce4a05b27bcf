package clientcheck

import (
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
}

// call is an open request or stream.
type call struct {
	operation
	conn        *conn
	began       time.Duration
	hasDeadline bool
	request     proto.Message // the latest one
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

// Observe reports an event of the relays.
func (c *Checker) Observe(e relay.Event) {
	defer c.lock()()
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
		for _, k := range n.calls {
			c.ended(k, e)
		}
	case e.Kind == relay.Began && !strings.HasPrefix(e.Method, "/grpc."): // gRPC's own health checks
		n.calls[e.Call] = &call{operation: operation{method: e.Method}, conn: n, began: c.now, hasDeadline: e.HasDeadline}
	case n.calls[e.Call] != nil:
		c.observeCall(n.calls[e.Call], e)
	}
}

func (c *Checker) observeCall(k *call, e relay.Event) {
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

func (c *Checker) sent(k *call, request proto.Message) {
	switch r := request.(type) {
	case *pb.WatchRequest:
		c.watchRequest(k, r)
	case *pb.LeaseKeepAliveRequest:
		k.key = leaseName(r.ID)
		c.renewing(k, r.ID)
	case *pb.LeaseRevokeRequest:
		k.key = leaseName(r.ID)
		c.revoking(c.lease(r.ID))
	default:
		for op, conditional := range operations(request) {
			if k.key == "" {
				k.key = quote(string(op.GetKey()))
			}
			c.requested(op, conditional)
		}
	}
}

func (c *Checker) received(k *call, response proto.Message) {
	if r, _ := response.(*pb.WatchResponse); !r.GetCanceled() {
		c.served = true
	}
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
	}
}

// ended handles the end of a call, or of its connection.
func (c *Checker) ended(k *call, e relay.Event) {
	reason := errorMessage(e.Error)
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
	cause := cause{"lost its connection to " + k.conn.member, resumeRemedy, c.faultAt(c.now)}
	if reason != "" {
		cause = c.causeOf(reason)
	} else if s := k.conn.silence; s != nil {
		cause.fault = s.fault
	}
	for _, w := range k.allWatchers() {
		c.breakWatcher(w, cause)
	}
	if k.method == relay.KeepAlive && (reason != "" || e.Kind == relay.Closed) {
		c.renewalsBroken(k, cause.fault)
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
