package keys

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/pkg/sleep"
)

const (
	// maxAttempts and retryPause let a request outlast an election or the restart of a member.
	maxAttempts = 6
	retryPause  = 200 * time.Millisecond
	// maxRestarts bounds how often a read of the current keys starts again because a compaction has overtaken it.
	maxRestarts = 3
)

// Range is the keys from Key up to but not including End. An End of "\x00" means no upper bound, and "" means only Key.
type Range struct{ Key, End string }

// Prefix returns the range of the keys with a prefix. The empty prefix covers all keys.
func Prefix(prefix string) Range {
	if prefix == "" {
		return Range{"\x00", "\x00"}
	}
	return Range{prefix, client.GetPrefixRangeEnd(prefix)}
}

// Contains reports whether key is in the range.
func (r Range) Contains(key string) bool { return newSpan([]byte(r.Key), []byte(r.End)).covers(key) }

// extend returns the smallest range that has r and key. r is the zero Range, or a result of extend.
func (r Range) extend(key []byte) Range {
	if r.Key == "" || string(key) < r.Key {
		r.Key = string(key)
	}
	if string(key) >= r.End {
		r.End = string(key) + "\x00"
	}
	return r
}

// Store is a cluster, or a copy of one.
type Store struct {
	Client *client.Client
	// Timeout limits each request.
	Timeout time.Duration
	// Get replaces the client's Get and its retries, if it is set. A copy has only this.
	Get pages.Get
	// Read counts the keys and events that were received, for a progress line.
	Read atomic.Int64

	responded atomic.Bool // a cluster that was down from the start is reported at once
}

// Shorten returns a Get that asks for fewer keys if a page is too large to receive, which happens where large values follow small ones.
func Shorten(get pages.Get) pages.Get {
	return func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		for limit := client.OpGet(key, opts...).Limit(); ; limit = max(limit/8, 1) {
			page, err := get(ctx, key, append(slices.Clip(opts), client.WithLimit(limit))...)
			if status.Code(err) != codes.ResourceExhausted || limit <= 1 {
				return page, err
			}
		}
	}
}

func (s *Store) get(ctx context.Context, key string, opts ...client.OpOption) (page *client.GetResponse, err error) {
	if s.Get != nil {
		page, err = s.Get(ctx, key, opts...)
	} else {
		err = s.retry(ctx, func(ctx context.Context) (err error) {
			page, err = Shorten(s.Client.Get)(ctx, key, opts...)
			return err
		})
	}
	s.Read.Add(int64(len(page.GetKvs())))
	return page, err
}

// retry sends a request that changes nothing, until it succeeds or fails for good.
func (s *Store) retry(ctx context.Context, request func(context.Context) error) error {
	for attempt := 1; ; attempt++ {
		limited, cancel := client.WithStallTimeout(ctx, s.Timeout)
		err := request(limited)
		cancel()
		if err == nil {
			s.responded.Store(true)
		}
		if !s.responded.Load() || !pauseForRetry(ctx, err, attempt) {
			return err
		}
	}
}

// pauseForRetry reports whether a failed attempt is worth another. If so, it waits first.
func pauseForRetry(ctx context.Context, err error, attempt int) bool {
	return isTransient(err) && attempt < maxAttempts && sleep.For(ctx, retryPause<<(attempt-1)) == nil
}

func isTransient(err error) bool {
	code := status.Code(err)
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = known.Code()
	}
	return code == codes.Unavailable || code == codes.DeadlineExceeded ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, rpctypes.ErrTooManyRequests)
}

// isTooLarge reports whether the member, or gRPC at either end, has refused a message for its size.
func isTooLarge(err error) bool {
	return errors.Is(err, rpctypes.ErrRequestTooLarge) ||
		status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max")
}

// Reader returns a reader of a range at a revision (0 = the current one).
func (s *Store) Reader(r Range, revision int64, opts ...client.OpOption) *pages.Reader {
	return pages.NewRange(s.get, r.Key, r.End, revision, opts...)
}

// Head returns the current revision. It reads only in r, since the user may lack permission for other keys.
func (s *Store) Head(ctx context.Context, r Range) (int64, error) {
	resp, err := s.get(ctx, r.Key, client.WithCountOnly())
	return resp.GetHeader().GetRevision(), err
}

// MayRead reports whether the user has permission to read all of r.
func (s *Store) MayRead(ctx context.Context, r Range) (bool, error) {
	_, err := s.get(ctx, r.Key, client.WithRange(r.End), client.WithKeysOnly(), client.WithLimit(1))
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return false, nil
	}
	return err == nil, err
}

// has reports whether a revision can be read: it exists, and is not compacted.
func (s *Store) has(ctx context.Context, r Range, revision int64) (bool, error) {
	_, err := s.get(ctx, r.Key, client.WithCountOnly(), client.WithRev(revision))
	if errors.Is(err, rpctypes.ErrCompacted) || errors.Is(err, rpctypes.ErrFutureRev) {
		return false, nil
	}
	return err == nil, err
}

// Each calls visit for every key of a reader, and stops at the first error.
func Each(ctx context.Context, reader *pages.Reader, visit func(*mvccpb.KeyValue) error) error {
	for {
		page, err := reader.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, kv := range page.Kvs {
			if err := visit(kv); err != nil {
				return err
			}
		}
	}
}

// RestartIfCompacted calls read again if a compaction has overtaken it. read must choose its revisions each time.
func RestartIfCompacted(read func() error) error {
	for restarts := 0; ; restarts++ {
		if err := read(); !errors.Is(err, rpctypes.ErrCompacted) || restarts == maxRestarts {
			return err
		}
	}
}
