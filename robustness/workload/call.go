package workload

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/quoin/robustness/history"
)

// Request timeouts. shortTimeout often interrupts a call in flight. usualTimeout is about as long as an election. longTimeout outlasts both
// an election and a member's own request timeout.
const (
	shortTimeout = 50 * time.Millisecond
	usualTimeout = 3 * time.Second
	longTimeout  = 12 * time.Second
)

// nextTimeout returns the timeout of the next call: the client's fixed timeout if it has one, and otherwise a random one.
func (c *client) nextTimeout() time.Duration {
	switch n := c.random.IntN(32); {
	case c.timeout > 0:
		return c.timeout
	case n == 0:
		return c.between(time.Millisecond, shortTimeout)
	case n < 24:
		return usualTimeout
	default:
		return longTimeout
	}
}

// call makes one RPC and records it. If the client has a user but no token, it authenticates first.
func call[S any, Q, A proto.Message](
	c *client, service func(*client) S, method func(S, context.Context, Q, ...grpc.CallOption) (A, error), request Q,
) (A, error) {
	if err := c.login(); err != nil {
		var none A
		return none, err
	}
	timeout := c.nextTimeout()
	ctx, cancel := context.WithTimeout(c.authorized(c.calls), c.w.opts.stretch(timeout))
	defer cancel()
	if timeout == longTimeout && isWrite(request) { // The other calls test what a member does with a client that has no choice.
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRedirectKey, "true")
	}
	to := service(c)
	sent := new(atomic.Bool)
	op := history.Operation{Client: c.id, Member: c.target.Name, User: c.user, Request: request, Call: c.w.opts.Clock()}
	resp, err := method(to, context.WithValue(ctx, sentKey{}, sent), request)
	op.Return = c.w.opts.Clock()
	if err == nil {
		op.Response = resp
	}
	c.record(op, err, sent.Load())
	c.handleError(request, err, timeout)
	return resp, err
}

// record derives the outcome of an operation from its error, and adds the operation to the history.
func (c *client) record(op history.Operation, err error, sent bool) {
	op.Outcome = OutcomeOf(op.Request, err, sent)
	if err != nil {
		s := status.Convert(err)
		op.Code, op.Error = s.Code().String(), s.Message()
	} else if isWrite(op.Request) {
		c.w.acknowledged.Add(1)
	}
	c.w.opts.Recorder.operation(op)
}

// handleError discards a stale token. After an error that suggests an unavailable member, it backs off and may switch members.
func (c *client) handleError(request proto.Message, err error, timeout time.Duration) {
	switch {
	case err == nil:
	case isStaleToken(err):
		c.token = ""
	case timeout <= shortTimeout: // such a short timeout does not indicate a problem with the member
	case isRefusal(err) && !matchesError(err, rpctypes.ErrGRPCNotSupportedForLearner) && rpctypes.ErrorDesc(err) != rpctypes.RedirectText:
	default:
		c.pause(c.between(20*time.Millisecond, 200*time.Millisecond))
		if c.chance(2) {
			c.switchTarget()
		}
	}
}

// errNoToken means that the user could not be authenticated. The record has the cause.
var errNoToken = errors.New("workload: there is no token")

// login fetches a token if the client has a user but no token.
func (c *client) login() error {
	if c.user == "" || c.token != "" {
		return nil
	}
	user := c.user
	c.user = "" // Authenticate itself is anonymous
	r, err := call(c, (*client).auth, pb.AuthClient.Authenticate, &pb.AuthenticateRequest{Name: user, Password: c.password})
	c.user = user
	switch {
	case err == nil:
		c.token = r.Token
	case matchesError(err, rpctypes.ErrGRPCAuthNotEnabled):
		c.token = noToken
	default:
		return errNoToken
	}
	return nil
}

// noToken is a placeholder for the token if authentication is disabled.
const noToken = "none"

// authorized returns a context that carries the client's token, if it has one.
func (c *client) authorized(ctx context.Context) context.Context {
	if c.user == "" || c.token == "" || c.token == noToken {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, c.token)
}

// isWrite reports whether a request goes through the raft log if it succeeds.
func isWrite(request proto.Message) bool {
	switch r := request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest:
		return true
	case *pb.TxnRequest:
		return hasWrite(r.Success) || hasWrite(r.Failure)
	default:
		return false
	}
}

func hasWrite(ops []*pb.RequestOp) bool {
	for _, op := range ops {
		if op.GetRequestRange() == nil {
			return true
		}
	}
	return false
}
