package workload

import (
	"context"
	"crypto/tls"
	"errors"
	"sync/atomic"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	quoin "quoin.dev/client"
	"quoin.dev/quoin/robustness/history"
)

// library makes calls through quoin's client library, configured with the members that existed at its creation. The library picks the
// endpoint and retries the calls that it considers safe, so its calls are recorded without a member.
type library struct {
	from   *client
	client *quoin.Client
}

// library creates the library client. It returns nil if the workload stops before that succeeds.
func (c *client) library() *library {
	settings := quoin.Config{
		Username: c.user, Password: c.password, DialTimeout: usualTimeout, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithStatsHandler(sentHandler{})},
	}
	for _, t := range c.w.currentTargets() {
		settings.Endpoints = append(settings.Endpoints, t.Endpoint)
	}
	if c.w.opts.TLS != nil {
		settings.GetTLS = func() *tls.Config { return c.w.opts.TLS() }
	}
	for c.next() {
		if cli, err := quoin.New(settings); err == nil {
			return &library{c, cli}
		}
	}
	return nil
}

func (l *library) close() { _ = l.client.Close() }

func (l *library) read(r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return libraryCall(l, r, func(ctx context.Context) (*pb.RangeResponse, error) { return l.client.Get(ctx, string(r.Key)) })
}

// txn sends a transaction, which must have the form that guarded returns.
func (l *library) txn(r *pb.TxnRequest) (*pb.TxnResponse, error) {
	condition, put := r.Compare[0], r.Success[0].GetRequestPut()
	key := string(condition.Key)
	holds := quoin.Compare(quoin.ModRevision(key), "=", condition.GetModRevision())
	if condition.Target == pb.Compare_VALUE {
		holds = quoin.Compare(quoin.Value(key), "=", string(condition.GetValue()))
	}
	return libraryCall(l, r, func(ctx context.Context) (*pb.TxnResponse, error) {
		return l.client.Txn(ctx).If(holds).Then(quoin.OpPut(key, string(put.Value))).Else(quoin.OpGet(key)).Commit()
	})
}

// libraryCall makes one call through the library and records it.
func libraryCall[A proto.Message](l *library, request proto.Message, invoke func(context.Context) (A, error)) (A, error) {
	c := l.from
	ctx, cancel := context.WithTimeout(c.calls, c.w.opts.stretch(c.nextTimeout()))
	defer cancel()
	sent := new(atomic.Bool)
	op := history.Operation{Client: c.id, User: c.user, Request: request, Call: c.w.opts.Clock()}
	resp, err := invoke(context.WithValue(ctx, sentKey{}, sent))
	op.Return = c.w.opts.Clock()
	if err == nil {
		op.Response = resp
	}
	c.record(op, wireError(err), sent.Load())
	return resp, err
}

// wireError converts an error of the client library back to its gRPC status.
func wireError(err error) error {
	var known rpctypes.EtcdError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return status.Error(known.Code(), known.Error())
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, err.Error())
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, err.Error())
	default:
		return err
	}
}
