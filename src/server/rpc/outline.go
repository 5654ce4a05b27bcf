package rpc

import (
	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/apply"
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
		err = s.outer(&o.spliced, outline)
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
	// parts make up the encoding so far. A large nested transaction begins a new one, so that its size can be written before it, and
	// the levels around it do not each copy it.
	parts []*spliced
}

// copiedBytes is the size up to which the encoding of a nested transaction is copied into that of the outer one.
const copiedBytes = 1 << 10

// outer encodes the outermost transaction.
func (s *splicer) outer(into *spliced, r *pb.TxnResponse) error {
	s.parts = []*spliced{into}
	_, err := s.txn(r)
	for _, part := range s.parts[1:] {
		into.take(part)
	}
	return err
}

// txn appends a transaction to the parts, and returns its size.
func (s *splicer) txn(r *pb.TxnResponse) (bytes int, err error) {
	into := s.parts[len(s.parts)-1]
	bytes = -into.bytes
	if r.Header != nil {
		into.header(r.Header)
	}
	into.flag(txnSucceededField, r.Succeeded)
	for _, op := range r.Responses {
		var (
			body      = new(spliced)
			bodyBytes int
			field     protowire.Number
		)
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			field, err = opRangeField, s.op(body, op.ResponseRange, rangeKvsField)
		case *pb.ResponseOp_ResponsePut:
			field, err = opPutField, s.op(body, op.ResponsePut, putPrevKvField)
		case *pb.ResponseOp_ResponseDeleteRange:
			field, err = opDeleteField, s.op(body, op.ResponseDeleteRange, deletePrevKvsField)
		case *pb.ResponseOp_ResponseTxn:
			field, s.parts = opTxnField, append(s.parts, body)
			bodyBytes, err = s.txn(op.ResponseTxn)
		}
		if field != opTxnField {
			s.parts, bodyBytes = append(s.parts, body), body.bytes
		}
		if err != nil {
			return 0, err
		}
		into.begin(txnResponsesField, fieldBytes(bodyBytes))
		into.begin(field, bodyBytes)
		if field != opTxnField || bodyBytes <= copiedBytes { // body is the last part
			into.take(body)
			s.parts = s.parts[:len(s.parts)-1]
			continue
		}
		bytes += into.bytes + bodyBytes
		into = new(spliced)
		s.parts = append(s.parts, into)
	}
	return bytes + into.bytes, nil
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
