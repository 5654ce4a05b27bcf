package rpc

import (
	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
)

// response is the response to a transaction or a delete: a message, or an *outlinedReply.
type response interface{ GetHeader() *pb.ResponseHeader }

// outlinedReply is a TxnResponse or a DeleteRangeResponse whose key-values are spliced.
type outlinedReply struct {
	spliced
	// response is the outline: the message without the key-values of its deferred reads.
	response
}

// build encodes outline with the key-values of its reads. After an error the reply is empty.
func (o *outlinedReply) build(r *read, state *apply.State, outline response, reads *apply.Reads) (err error) {
	o.response = outline
	s := splicer{read: r, state: state, reads: reads.List}
	switch outline := outline.(type) {
	case *pb.TxnResponse:
		err = s.txn(&o.spliced, outline)
	case *pb.DeleteRangeResponse:
		err = s.op(&o.spliced, outline, deletePrevKvsField)
	}
	if err != nil {
		o.reset()
	}
	return err
}

// A splicer walks an outline in the order of its reads.
type splicer struct {
	read  *read
	state *apply.State
	reads []apply.Read // that have not run yet
}

func (s *splicer) txn(into *spliced, r *pb.TxnResponse) error {
	if r.Header != nil {
		into.header(r.Header)
	}
	into.flag(txnSucceededField, r.Succeeded)
	for _, op := range r.Responses {
		var (
			body  spliced
			field protowire.Number
			err   error
		)
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			field, err = opRangeField, s.op(&body, op.ResponseRange, rangeKvsField)
		case *pb.ResponseOp_ResponsePut:
			field, err = opPutField, s.op(&body, op.ResponsePut, putPrevKvField)
		case *pb.ResponseOp_ResponseDeleteRange:
			field, err = opDeleteField, s.op(&body, op.ResponseDeleteRange, deletePrevKvsField)
		case *pb.ResponseOp_ResponseTxn:
			field, err = opTxnField, s.txn(&body, op.ResponseTxn)
		}
		if err != nil {
			body.free()
			return err
		}
		into.begin(txnResponsesField, fieldBytes(body.bytes))
		into.begin(field, body.bytes)
		into.take(&body)
	}
	return nil
}

// op encodes the response of one operation. If its read was deferred, the key-values come first, as the given field.
func (s *splicer) op(into *spliced, outline interface{ MarshalVT() ([]byte, error) }, field protowire.Number) error {
	if len(s.reads) > 0 && s.reads[0].Response == any(outline) {
		read := s.read
		err := s.reads[0].Run(read.ctx, s.state, read, func(kv []byte) error {
			err := read.charge(kv)
			if err == nil {
				into.field(field, kv)
			}
			return err
		})
		if err != nil {
			return err
		}
		s.reads = s.reads[1:]
	}
	rest, err := outline.MarshalVT()
	into.write(rest)
	return err
}
