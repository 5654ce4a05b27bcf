// Package etcdserverpb defines the public gRPC services, their messages, and the payloads of raft log entries.
package etcdserverpb

import "google.golang.org/protobuf/proto"

// OpResponse is the response to any one key-value operation. The matching method returns it; the others return nil.
type OpResponse struct {
	put *PutResponse
	get *RangeResponse
	del *DeleteRangeResponse
	txn *TxnResponse
}

// Put returns the response to a put, else nil.
func (r OpResponse) Put() *PutResponse { return r.put }

// Get returns the response to a range, else nil.
func (r OpResponse) Get() *RangeResponse { return r.get }

// Del returns the response to a delete, else nil.
func (r OpResponse) Del() *DeleteRangeResponse { return r.del }

// Txn returns the response to a transaction, else nil.
func (r OpResponse) Txn() *TxnResponse { return r.txn }

// OpResponse wraps x in an OpResponse.
func (x *PutResponse) OpResponse() OpResponse { return OpResponse{put: x} }

// OpResponse wraps x in an OpResponse.
func (x *RangeResponse) OpResponse() OpResponse { return OpResponse{get: x} }

// OpResponse wraps x in an OpResponse.
func (x *DeleteRangeResponse) OpResponse() OpResponse { return OpResponse{del: x} }

// OpResponse wraps x in an OpResponse.
func (x *TxnResponse) OpResponse() OpResponse { return OpResponse{txn: x} }

// Clone returns a deep copy of the header, or an empty header if x is nil.
func (x *ResponseHeader) Clone() *ResponseHeader {
	if x == nil {
		return &ResponseHeader{}
	}
	return proto.CloneOf(x)
}
