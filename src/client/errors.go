package client

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
)

var (
	// ErrNoAvailableEndpoints is returned by New for an empty list of endpoints, and by Sync when no member
	// advertises a client URL.
	ErrNoAvailableEndpoints = errors.New("etcdclient: no available endpoints")
	// ErrOldCluster is returned by New when Config.RejectOldCluster is set and a member is too old.
	ErrOldCluster = errors.New("etcdclient: old cluster version")
	// ErrMutuallyExclusiveCfg is returned by New if the Config sets Token together with Username or Password.
	ErrMutuallyExclusiveCfg = errors.New("Username/Password and Token configurations are mutually exclusive")
)

// ContextError converts the gRPC error of a call made with ctx. A member's error becomes an rpctypes.EtcdError. If ctx is done, a
// cancellation or timeout becomes the context's error, or an *UnreachableError if no member was reachable before the deadline.
// Other errors are unchanged.
func ContextError(ctx context.Context, err error) error {
	err = rpctypes.Error(err)
	if _, answered := err.(rpctypes.EtcdError); err == nil || answered || ctx.Err() == nil {
		return err
	}
	var why *UnreachableError
	if errors.As(err, &why) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &UnreachableError{Err: ctx.Err(), Endpoints: why.Endpoints}
	}
	s, ok := status.FromError(err)
	if why != nil || ok && (s.Code() == codes.DeadlineExceeded || s.Code() == codes.Canceled) {
		return ctx.Err()
	}
	return err
}

// IsConnCanceled reports whether an error comes from a locally closed connection.
func IsConnCanceled(err error) bool {
	if err == nil {
		return false
	}
	if errors.Is(err, context.Canceled) {
		return true
	}
	s, ok := status.FromError(err)
	return ok && s.Code() == codes.Canceled
}
