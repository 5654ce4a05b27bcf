package relay

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// call is a request and its response, or a stream.
type call struct {
	conn                *conn
	verb                string // the HTTP method
	requests, responses messages
	// watching is set from the first watch that the call creates. Only the decoder of requests uses it.
	watching bool

	// The network's lock guards these.
	write   proto.Message // the request of a write
	watches int           // created and not canceled by the client
}

// begin registers a call.
func (c *conn) begin(id uint32, verb, urlPath string) *call {
	k := &call{conn: c, verb: verb}
	json := !strings.HasPrefix(urlPath, "/etcdserverpb.")
	write := func(request, response proto.Message) {
		k.requests = messages{json: json, prototype: request, handle: func(m proto.Message) { c.locked(func() { k.write = m }) }}
		k.responses = messages{json: json, prototype: response, handle: k.written}
	}
	switch strings.ToLower(path.Base(urlPath)) { // gRPC and the gateway mostly share these names
	case "watch":
		k.requests = messages{json: json, prototype: new(pb.WatchRequest), handle: k.watch}
		if verb == http.MethodGet { // a WebSocket, which is not decoded
			k.watching, k.watches = true, 1
		}
	case "put":
		write(new(pb.PutRequest), new(pb.PutResponse))
	case "deleterange":
		write(new(pb.DeleteRangeRequest), new(pb.DeleteRangeResponse))
	case "txn":
		write(new(pb.TxnRequest), new(pb.TxnResponse))
	case "leasekeepalive", "keepalive":
		k.requests = messages{json: json, prototype: new(pb.LeaseKeepAliveRequest), handle: c.usesLease}
	case "leaserevoke", "revoke":
		k.requests = messages{json: json, prototype: new(pb.LeaseRevokeRequest), handle: c.usesLease}
	}
	c.locked(func() {
		c.calls[id] = k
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

// end removes a call. failure contains its error message, if it has one.
func (c *conn) end(id uint32, failure string) {
	c.locked(func() {
		delete(c.calls, id)
		if strings.Contains(failure, "database space exceeded") {
			c.port.noSpace++
		}
	})
}

// watch counts the watches of a stream. Some clients keep one open that has none.
func (k *call) watch(request proto.Message) {
	k.conn.locked(func() {
		if r := request.(*pb.WatchRequest); r.GetCreateRequest() != nil {
			k.watching, k.watches = true, k.watches+1
		} else if r.GetCancelRequest() != nil {
			k.watches = max(0, k.watches-1)
		}
	})
}

func (c *conn) usesLease(request proto.Message) {
	c.locked(func() {
		switch r := request.(type) {
		case *pb.LeaseKeepAliveRequest:
			c.leases.add(r.ID)
			c.net.renewed.add(r.ID)
		case *pb.LeaseRevokeRequest:
			c.leases.add(r.ID)
		}
	})
}

// written counts a response that proves a committed write, and drops it if the rules say so.
func (k *call) written(response proto.Message) {
	c := k.conn
	revision := response.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader().GetRevision()
	var dropped func(string)
	var write string
	c.locked(func() {
		if write = change(k.write, response); write == "" || revision == 0 || c.lost {
			return
		}
		c.port.writes++
		dropped, c.net.rules.DropResponse = c.net.rules.DropResponse, nil
	})
	if dropped != nil {
		dropped(fmt.Sprintf("%s at revision %d", write, revision)) // before the client can react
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
