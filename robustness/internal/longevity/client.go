package longevity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
)

const (
	// stepTimeout bounds all attempts at an operation. It is long, because a busy machine must not fail a run.
	stepTimeout    = time.Minute
	attemptTimeout = 10 * time.Second
	retryInterval  = 100 * time.Millisecond
)

// client is a connection to one member.
type client struct {
	conn *grpc.ClientConn
	pb.KVClient
	pb.WatchClient
	pb.LeaseClient
	pb.AuthClient
	pb.ClusterClient
	pb.MaintenanceClient
}

func dial(endpoint string, config *tls.Config, options ...grpc.DialOption) (*client, error) {
	conn, err := grpc.NewClient("passthrough:///"+endpoint, append(options,
		grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: attemptTimeout, Backoff: backoff.Config{BaseDelay: retryInterval, Multiplier: 1, MaxDelay: retryInterval},
		}))...)
	if err != nil {
		return nil, err
	}
	return &client{
		conn, pb.NewKVClient(conn), pb.NewWatchClient(conn), pb.NewLeaseClient(conn),
		pb.NewAuthClient(conn), pb.NewClusterClient(conn), pb.NewMaintenanceClient(conn),
	}, nil
}

// errWrong marks a response that no fault excuses.
var errWrong = errors.New("wrong result")

func wrong(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errWrong, fmt.Sprintf(format, args...))
}

// retry repeats an attempt until it succeeds, gets a wrong result, or stepTimeout has passed.
func retry(ctx context.Context, attempt func(context.Context) error) error {
	for began := time.Now(); ; {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := attempt(limited)
		cancel()
		switch {
		case err == nil, errors.Is(err, errWrong):
			return err
		case time.Since(began) > stepTimeout:
			return fmt.Errorf("no success within %v: %w", stepTimeout, err)
		}
		if err := sleep.For(ctx, retryInterval); err != nil {
			return err
		}
	}
}

type method[Request, Response any] = func(context.Context, Request, ...grpc.CallOption) (Response, error)

// call retries a request.
func call[Q, R any](ctx context.Context, send method[Q, R], request Q) (response R, err error) {
	err = retry(ctx, func(ctx context.Context) (err error) {
		response, err = send(ctx, request)
		return err
	})
	return response, err
}

// change retries a request that changes something. The error done, if not nil, shows that an earlier attempt has taken effect.
func change[Q, R any](ctx context.Context, send method[Q, R], request Q, done error) error {
	attempts := 0
	return retry(ctx, func(ctx context.Context) error {
		attempts++
		_, err := send(ctx, request)
		if err = unlessRepeated(err, done, attempts > 1); err != nil {
			return fmt.Errorf("%T: %w", request, err)
		}
		return nil
	})
}

// unlessRepeated returns err, except that done is a success for a repeated request, and a wrong result for a first one.
func unlessRepeated(err, done error, repeated bool) error {
	switch {
	case !is(err, done):
		return err
	case repeated:
		return nil
	}
	return wrong("the first attempt failed with %v", err)
}

func is(err, wire error) bool {
	return err != nil && wire != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(wire)
}

// everything, as both key and range end, selects all keys.
var everything = []byte{0}

// endOf returns the range end for a prefix that ends in a slash.
func endOf(prefix string) []byte { return []byte(prefix[:len(prefix)-1] + "0") }

// header returns the header of a linearizable read.
func (c *client) header(ctx context.Context) (*pb.ResponseHeader, error) {
	response, err := call(ctx, c.Range, &pb.RangeRequest{Key: []byte(probeKey)})
	return response.GetHeader(), err
}

// createWatcher adds a watcher to a stream that has no other one, and returns its ID.
func createWatcher(stream pb.Watch_WatchClient, request *pb.WatchCreateRequest) (int64, error) {
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}); err != nil {
		return 0, err
	}
	response, err := stream.Recv()
	if err == nil && (!response.Created || response.Canceled) {
		err = fmt.Errorf("the watcher was not created: %v", response)
	}
	return response.GetWatchId(), err
}

// renew renews a lease that must exist.
func renew(stream pb.Lease_LeaseKeepAliveClient, id int64) error {
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil {
		return err
	}
	response, err := stream.Recv()
	if err == nil && (response.ID != id || response.TTL <= 0) {
		return wrong("the renewal of lease %d returned %v", id, response)
	}
	return err
}
