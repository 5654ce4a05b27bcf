package relay

import (
	"cmp"
	"fmt"
	"net/http"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// call is a request and its response, or a stream.
type call struct {
	conn                *conn
	id                  uint32
	method              string // see methodOf
	verb                string // the HTTP method
	requests, responses messages
	// watching is set from the first watch that the call creates. Only the decoder of requests uses it.
	watching bool
	// failure is the start of an HTTP/2 response whose status is not 200. Only the decoder of responses uses it.
	failure string

	// The network's lock guards these.
	request proto.Message // the latest one
	watches int           // created and not canceled by the client
}

// begin registers a call.
func (c *conn) begin(id uint32, verb, urlPath string, hasDeadline bool) *call {
	method, json := methodOf(urlPath)
	k := &call{conn: c, id: id, method: method, verb: verb}
	if types, ok := methods[method]; ok {
		k.requests = messages{call: k, json: json, prototype: types.request, handle: k.sent}
		k.responses = messages{call: k, json: json, wrapped: json && types.stream, prototype: types.response, handle: k.received}
		if verb == http.MethodGet { // a WebSocket
			k.opaque()
			if method == Watch {
				k.watching, k.watches = true, 1
			}
		}
	}
	c.locked(func() {
		c.calls[id] = k
		c.emit(Event{Kind: Began, Call: id, Method: method, HasDeadline: hasDeadline, JSON: json})
		if !c.lost {
			c.port.requests++
			c.net.requests++
			c.port.latest = c.net.requests
		}
	})
	return k
}

// find returns an open call, or nil.
func (c *conn) find(id uint32) (k *call) {
	c.locked(func() { k = c.calls[id] })
	return k
}

// end removes a call that the server has closed, if the client can learn that. failure contains its error message, if it has one.
func (c *conn) end(id uint32, failure string) {
	c.locked(func() {
		if !c.lost {
			delete(c.calls, id)
			c.port.countFailure(failure)
			c.emit(Event{Kind: Ended, Call: id, Error: failure})
		}
	})
}

// cancel removes a call that the client has closed.
func (c *conn) cancel(id uint32) {
	c.locked(func() {
		delete(c.calls, id)
		c.emit(Event{Kind: Ended, Call: id, ByClient: true})
	})
}

func (k *call) opaque() { k.conn.locked(func() { k.conn.emit(Event{Kind: Opaque, Call: k.id}) }) }

// sent handles a message of the client.
func (k *call) sent(request proto.Message) {
	c, x := k.conn, Exchange{Request: request}
	var dropped func(Exchange)
	c.locked(func() {
		k.request = request
		c.emit(Event{Kind: Request, Call: k.id, Message: request})
		switch r := request.(type) {
		case *pb.WatchRequest: // Some clients keep a stream open that has no watch.
			if r.GetCreateRequest() != nil {
				k.watching, k.watches = true, k.watches+1
			} else if r.GetCancelRequest() != nil {
				k.watches = max(0, k.watches-1)
			}
		case *pb.LeaseKeepAliveRequest:
			c.leases.add(r.ID)
			c.net.renewed.add(r.ID)
		case *pb.LeaseRevokeRequest:
			c.leases.add(r.ID)
		}
		if stall := c.net.rules.Stall; stall != nil && stall(x) {
			c.stalled = true
		}
		dropped = c.drops(x)
	})
	c.drop(dropped, x)
}

// received handles a message of the server.
func (k *call) received(response proto.Message) {
	c, x := k.conn, Exchange{Response: response}
	var revision int64
	if r, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		revision = r.GetHeader().GetRevision()
	}
	var dropped func(Exchange)
	c.locked(func() {
		if c.lost {
			return
		}
		if r, ok := response.(*pb.WatchResponse); ok {
			c.port.countFailure(r.CancelReason)
		}
		x.Request = k.request
		if write := change(k.request, response); write != "" && revision != 0 {
			c.port.writes++
			x.Write = fmt.Sprintf("%s at revision %d", write, revision)
		}
		kind := Response
		if dropped = c.drops(x); dropped != nil {
			kind = Dropped
		}
		c.emit(Event{Kind: kind, Call: k.id, Message: response})
	})
	c.drop(dropped, x)
}

// drops returns Rules.Dropped if the rules select a message, and otherwise nil. The caller holds the network's lock.
func (c *conn) drops(x Exchange) func(Exchange) {
	if rules := c.net.rules; rules.Drop != nil && c.net.conns[c] && rules.Drop(x) {
		return rules.Dropped
	}
	return nil
}

// drop resets the connection, unless dropped is nil.
func (c *conn) drop(dropped func(Exchange), x Exchange) {
	if dropped != nil {
		dropped(x) // before the client can react
		c.locked(c.reset)
	}
}

// change describes the first change that a request made to the keys, or returns "" if it made none.
func change(request, response proto.Message) string {
	switch request := request.(type) {
	case *pb.PutRequest:
		if request != nil {
			return fmt.Sprintf("put of %.80q", request.Key)
		}
	case *pb.DeleteRangeRequest:
		if response.(*pb.DeleteRangeResponse).GetDeleted() > 0 {
			return fmt.Sprintf("delete of %.80q", request.GetKey())
		}
	case *pb.TxnRequest:
		txn, ops := response.(*pb.TxnResponse), request.GetFailure()
		if txn.GetSucceeded() {
			ops = request.GetSuccess()
		}
		for i := range min(len(ops), len(txn.GetResponses())) {
			op, result := ops[i], txn.Responses[i]
			if text := cmp.Or(change(op.GetRequestPut(), result.GetResponsePut()),
				change(op.GetRequestDeleteRange(), result.GetResponseDeleteRange()),
				change(op.GetRequestTxn(), result.GetResponseTxn())); text != "" {
				return text
			}
		}
	}
	return ""
}
