package rpc

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/audit"
	"quoin.dev/storage/state/auth"
)

// auditor writes client requests and their outcomes to the audit log.
type auditor struct {
	log      *audit.Log // nil: nothing is written
	revision func() (int64, error)
}

// senderKey is the context key of the sender, which receives the user name once the request is authenticated.
type senderKey struct{}

type sender struct{ user atomic.Pointer[string] }

// noteUser stores the user of a request for its audit record.
func noteUser(ctx context.Context, user string) {
	if s, ok := ctx.Value(senderKey{}).(*sender); ok {
		s.user.Store(&user)
	}
}

// unary is a grpc.UnaryServerInterceptor.
func (a *auditor) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	ctx = context.WithValue(ctx, senderKey{}, new(sender))
	reply, err := handler(ctx, request)
	a.record(ctx, info.FullMethod, request, reply, err)
	return reply, err
}

// stream is a grpc.StreamServerInterceptor.
func (a *auditor) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	s := &auditedStream{ServerStream: stream, a: a, method: info.FullMethod}
	s.ctx = context.WithValue(stream.Context(), senderKey{}, new(sender))
	err := handler(server, s)
	s.audit(err)
	return err
}

// auditedStream is a stream that is audited at its first response, or when it ends without one.
type auditedStream struct {
	grpc.ServerStream
	a      *auditor
	ctx    context.Context
	method string

	mu       sync.Mutex // guards what follows
	request  any        // the first one
	recorded bool
}

// Context returns the context that carries the stream's sender.
func (s *auditedStream) Context() context.Context { return s.ctx }

// RecvMsg implements grpc.ServerStream.
func (s *auditedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil {
		s.mu.Lock()
		if s.request == nil {
			s.request = m
		}
		s.mu.Unlock()
	}
	return err
}

// SendMsg implements grpc.ServerStream.
func (s *auditedStream) SendMsg(m any) error {
	err := s.ServerStream.SendMsg(m)
	if err == nil {
		s.audit(nil)
	}
	return err
}

// audit records the stream's first outcome, and a later denial. It skips the first one of a Watch stream, whose watches are audited
// individually.
func (s *auditedStream) audit(err error) {
	s.mu.Lock()
	first, request := !s.recorded, s.request
	s.recorded = true
	s.mu.Unlock()
	wanted := s.method != pb.Watch_Watch_FullMethodName
	if !first {
		wanted = outcome(s.method, err) == audit.Denied
	}
	if wanted {
		s.a.record(s.ctx, s.method, request, nil, err)
	}
}

// record writes the audit record of a request, if the log is configured to include it.
func (a *auditor) record(ctx context.Context, method string, request, reply any, err error) {
	if a.log == nil {
		return
	}
	became := outcome(method, err)
	if !a.log.Wants(became, audit.Changes(method, request)) {
		return
	}
	r := &audit.Record{Time: time.Now(), Method: method, Outcome: became, Certificate: commonName(ctx)}
	if s, ok := ctx.Value(senderKey{}).(*sender); ok {
		if user := s.user.Load(); user != nil {
			r.User = *user
		}
	}
	if p, ok := peer.FromContext(ctx); ok {
		r.Address = p.Addr.String()
	}
	// This member's gateway appends its client's address. All other entries come from the client and cannot be trusted.
	r.Forwarded = strings.Join(metadata.ValueFromIncomingContext(ctx, "x-forwarded-for"), ", ")
	r.Targets, r.More = audit.Targets(request)
	if err != nil {
		s, _ := status.FromError(err)
		r.Code, r.Reason = s.Code().String(), s.Message()
	} else if h, ok := reply.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		r.Revision = h.GetHeader().GetRevision()
	}
	if r.Revision == 0 && err == nil {
		r.Revision, _ = a.revision() // 0 while stopping
	}
	a.log.Write(r)
}

// denials holds the error messages that mean a denial even when the status code does not.
var denials = map[string]bool{
	status.Convert(rpctypes.ErrGRPCUserEmpty).Message():        true,
	status.Convert(rpctypes.ErrGRPCAuthOldRevision).Message():  true,
	status.Convert(rpctypes.ErrGRPCAuthFailed).Message():       true,
	status.Convert(rpctypes.ErrGRPCPermissionDenied).Message(): true, // locks and elections return it with another code
	status.Convert(rpctypes.ErrGRPCInvalidAuthToken).Message(): true,
	auth.ErrNoPasswordUser.Error():                             true,
}

// outcome classifies an error for the audit log. Outside the Auth service, "user not found" refers to the caller and is a denial.
func outcome(method string, err error) string {
	if err == nil {
		return audit.Allowed
	}
	s, _ := status.FromError(err)
	switch code := s.Code(); {
	case code == codes.PermissionDenied, code == codes.Unauthenticated, denials[s.Message()]:
		return audit.Denied
	case s.Message() == status.Convert(rpctypes.ErrGRPCUserNotFound).Message() && !strings.HasPrefix(method, "/"+pb.Auth_ServiceDesc.ServiceName+"/"):
		return audit.Denied
	}
	return audit.Failed
}
