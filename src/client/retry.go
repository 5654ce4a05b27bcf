package client

import (
	"cmp"
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client/internal/balance"
	"quoin.dev/pkg/sleep"
)

// retryUnary returns an interceptor that sends a unary call and retries it when a retry cannot apply anything twice.
func (c *Client) retryUnary(through *balance.Endpoints) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		t, readOnly := c.newRetrier(ctx, method), isReadOnly(method, req)
		var redirects uint
		for {
			ctx, acceptsRedirect := offerRedirect(ctx, through.Len(), redirects)
			var err error
			if readOnly && through.CanMove() {
				err = invokeMovable(ctx, method, req, reply, cc, invoke, opts...)
			} else {
				err = invoke(ctx, method, req, reply, cc, opts...)
			}
			if err == nil {
				return nil
			}
			if acceptsRedirect && isRedirect(err) {
				if !c.waitBackoff(ctx, redirects) {
					return status.FromContextError(ctx.Err()).Err()
				}
				redirects++
				continue
			}
			c.lg.Warn("retrying of unary invoker failed",
				zap.String("target", cc.Target()), zap.String("method", method), zap.Uint("attempt", t.attempt), zap.Error(err))
			if !t.shouldRetry(err, readOnly) {
				return err
			}
		}
	}
}

// retrier decides after each failure of one call whether to retry it.
//
// There are three kinds of errors. If the member rejected the request before executing it, any call can be retried once the cause
// is fixed. If the failure is permanent, a retry is useless. If the outcome is unknown, as when the connection closes before the
// response, a write may have been applied, so only reads are retried (etcd#8335, Jepsen 14890).
//
// Requests that gRPC could not send never get here. gRPC holds them until it has a connection, and transparently retries those
// that a member is known not to have processed (RFC 9113, section 8.7).
type retrier struct {
	c         *Client
	ctx       context.Context
	method    string
	attempt   uint   // number of failures so far
	token     string // the token sent with the last attempt
	refreshes tokenRefreshes
}

func (c *Client) newRetrier(ctx context.Context, method string) retrier {
	return retrier{c: c, ctx: ctx, method: method, token: c.creds.token()}
}

// shouldRetry reports whether to retry the call. Before it returns true, it backs off or refreshes the token as needed.
func (t *retrier) shouldRetry(err error, readOnly bool) bool {
	attempt := t.attempt
	t.attempt++
	if t.ctx.Err() != nil || attempt >= cmp.Or(t.c.cfg.MaxUnaryRetries, defaultMaxUnaryRetries) {
		return false
	}
	switch {
	case t.c.needsNewToken(t.method, err):
		if !t.refreshes.allow(err) || t.c.refreshToken(t.ctx, t.token) != nil {
			return false
		}
	case refusedByLearner(err), !readOnly && refusedBeforeStart(err):
		if others := t.c.otherEndpoints(); others == 0 || attempt >= learnerRounds*(others+1) || !t.c.waitBackoff(t.ctx, attempt) {
			return false
		}
	case wasHeldBack(err): // the member has done the waiting
	case !readOnly || !isTransient(err) || !t.c.waitBackoff(t.ctx, attempt):
		return false
	}
	t.token = t.c.creds.token()
	return true
}

// isTransient reports whether a failed call could succeed on another member or a little later. DeadlineExceeded comes from the
// member here, since the call's context is not done.
func isTransient(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}

const authenticate = pb.Auth_Authenticate_FullMethodName

// needsNewToken reports whether a new token may fix err. A member returns these errors before it executes the request.
func (c *Client) needsNewToken(method string, err error) bool {
	if !c.hasPassword() || method == authenticate {
		return false
	}
	switch rpctypes.Error(err) {
	case rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty: // ErrUserEmpty: auth was off for a while
		return true
	}
	return false
}

// tokenRefreshes counts the tokens obtained for one call or stream since a member last accepted one.
type tokenRefreshes int

// maxTokenRefreshes bounds the refreshes when user changes keep invalidating new tokens before they are used.
const maxTokenRefreshes = 10

// allow reports whether to refresh the token again after a rejection, and counts the refresh. If a fresh token is rejected too,
// another one helps only if users have changed in the meantime.
func (n *tokenRefreshes) allow(refusal error) bool {
	if *n >= maxTokenRefreshes || *n > 0 && rpctypes.Error(refusal) != rpctypes.ErrAuthOldRevision {
		return false
	}
	*n++
	return true
}

// learnerRounds bounds the rounds over the endpoints in search of a voting member. With backoff they take about a second, which
// gives connections to voters time to come up.
const learnerRounds = 6

// refusedByLearner reports whether a learner rejected the request without executing it.
func refusedByLearner(err error) bool {
	return rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner)
}

// refusedBeforeStart reports whether a member that repairs its files or waits to start rejected the request without executing it.
func refusedBeforeStart(err error) bool {
	text := rpctypes.ErrorDesc(err)
	return status.Code(err) == codes.Unavailable && (strings.HasPrefix(text, rpctypes.RepairingText) || strings.HasPrefix(text, rpctypes.WaitingText))
}

// wasHeldBack reports whether a quoin member has waited for a leader until its request timeout, without executing the request. With the
// usual code, Unavailable, that text means that the outcome is unknown.
func wasHeldBack(err error) bool {
	return status.Code(err) == codes.DeadlineExceeded && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCTimeout)
}

// otherEndpoints returns the number of endpoints other than the one that was tried.
func (c *Client) otherEndpoints() uint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return uint(max(1, len(c.endpoints)) - 1)
}

// waitBackoff waits after the given attempt. The first round over the members needs no backoff, since the balancer avoids the
// member that failed. It returns false if the context is done.
func (c *Client) waitBackoff(ctx context.Context, attempt uint) bool {
	others := c.otherEndpoints()
	if attempt < others {
		return ctx.Err() == nil
	}
	round := attempt / (others + 1)
	base := cmp.Or(c.cfg.BackoffWaitBetween, defaultBackoff)
	wait := min(base<<min(round, 10), base*maxBackoffFactor)
	jitter := cmp.Or(c.cfg.BackoffJitterFraction, defaultJitter)
	wait += time.Duration(float64(wait) * jitter * (2*rand.Float64() - 1))
	return sleep.For(ctx, wait) == nil
}

// isReadOnly reports whether a call has no effect that a retry could apply twice.
func isReadOnly(method string, req any) bool {
	switch method {
	case pb.KV_Range_FullMethodName,
		pb.Cluster_MemberList_FullMethodName,
		pb.Maintenance_Status_FullMethodName,
		pb.Maintenance_Hash_FullMethodName,
		pb.Maintenance_HashKV_FullMethodName,
		pb.Lease_LeaseTimeToLive_FullMethodName,
		pb.Lease_LeaseLeases_FullMethodName,
		pb.Auth_AuthStatus_FullMethodName,
		pb.Auth_Authenticate_FullMethodName,
		pb.Auth_UserGet_FullMethodName,
		pb.Auth_UserList_FullMethodName,
		pb.Auth_RoleGet_FullMethodName,
		pb.Auth_RoleList_FullMethodName,
		healthpb.Health_Check_FullMethodName:
		return true
	}
	switch r := req.(type) {
	case *pb.TxnRequest:
		return isReadOnlyTxn(r)
	case *pb.AlarmRequest:
		return r.Action == pb.AlarmRequest_GET
	}
	return false
}

func isReadOnlyTxn(r *pb.TxnRequest) bool {
	for _, ops := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range ops {
			switch o := op.Request.(type) {
			case *pb.RequestOp_RequestRange:
			case *pb.RequestOp_RequestTxn:
				if !isReadOnlyTxn(o.RequestTxn) {
					return false
				}
			default:
				return false
			}
		}
	}
	return true
}
