package store

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// sweepRetryDelay is the delay after a failed sweep, for instance while the cluster is unreachable.
const sweepRetryDelay = 10 * time.Second

// Sweep deletes the contents of expired directories until ctx ends. These keys are already invisible, but they take up space, and
// their waiters are notified only when they are deleted. Every server sweeps, and the fastest does the work.
func (s *Store) Sweep(ctx context.Context, log *zap.Logger) {
	for known := ""; ctx.Err() == nil; {
		err := s.sweep(ctx)
		if ctx.Err() != nil {
			return
		}
		if reason := Refusal(err).Error(); reason != known { // once for each reason
			log.Warn("failed to clean up expired directories; retrying", zap.Error(err))
			known = reason
		}
		_ = sleep.For(ctx, sweepRetryDelay)
	}
}

// sweep clears the directories that expired while no server was watching, and then each directory as it expires.
func (s *Store) sweep(ctx context.Context) error {
	ctx, cancel := context.WithCancel(client.WithRequireLeader(ctx))
	defer cancel()
	at, err := func() (Meta, error) { // without a deadline, an unreachable cluster would go unreported
		ctx, cancel := context.WithTimeout(ctx, sweepRetryDelay)
		defer cancel()
		return s.Where(ctx)
	}()
	if err != nil {
		return err
	}
	deletions := s.client.Watch(ctx, s.layout.Dir("/"), client.WithRange(s.layout.End("/")), client.WithRev(at.Index+1), client.WithFilterPut())
	if err := s.sweepKnown(ctx); err != nil {
		return err
	}
	for resp := range deletions {
		if err := resp.Err(); err != nil {
			return err
		}
		for _, c := range resp.Events {
			if path, dir := s.layout.Path(c.Kv.Key); dir {
				if _, err := s.clearExpired(ctx, path); err != nil {
					return err
				}
			}
		}
	}
	return errWatchEnded
}

var errWatchEnded = errors.New("watch closed")

func (s *Store) sweepKnown(ctx context.Context) error {
	prefix := s.layout.Expiring("/")
	end := strings.TrimSuffix(prefix, "/") + "0"
	for from, more := prefix, true; more; {
		resp, err := s.client.Get(ctx, from, client.WithRange(end), client.WithKeysOnly(), client.WithLimit(pageKeys))
		if err != nil {
			return err
		}
		for _, kv := range resp.Kvs {
			if _, err := s.clearExpired(ctx, "/"+strings.TrimPrefix(string(kv.Key), prefix)); err != nil {
				return err
			}
			from = string(kv.Key) + "\x00"
		}
		more = resp.More
	}
	return nil
}

// clearExpired deletes the store's keys in a directory that has expired. Unless the directory exists, it returns the first key that
// remains in its range, which belongs to another application. Only directories with a TTL leave contents, and they have a marker.
func (s *Store) clearExpired(ctx context.Context, path string) (foreign string, err error) {
	dir := s.layout.Dir(path)
	for {
		resp, err := s.client.Txn(ctx).Then(
			client.OpGet(dir, client.WithRange(s.layout.End(path)), client.WithKeysOnly(), client.WithLimit(1)),
			client.OpGet(s.layout.Expiring(path)),
		).Commit()
		if err != nil {
			return "", err
		}
		head, marker := string(first(resp.Responses[0]).GetKey()), first(resp.Responses[1])
		switch {
		case head == dir:
			return "", nil
		case marker == nil:
			return head, nil
		}
		if err := s.deleteLeftovers(ctx, path, marker); err != nil {
			return "", err
		}
	}
}

// deleteLeftovers deletes the contents of an expired directory, and with the last of them its marker. It stops at a conflict. It goes
// backwards, so that no key outlasts the directory key that shows it to be ours. It records a deletion only if there are contents.
func (s *Store) deleteLeftovers(ctx context.Context, path string, marker *mvccpb.KeyValue) error {
	c, err := s.survey(ctx, path)
	if err != nil {
		return err
	}
	for left := c.ours; ; {
		var p plan
		p.when(absent(s.layout.Dir(path)), unchanged(marker))
		if len(left) > 0 {
			last := left[len(left)-1]
			left = left[:len(left)-1]
			p.when(last.unchanged())
			p.do(client.OpDelete(last.key, client.WithRange(last.end)), s.recordDeletion(Expire, path))
		}
		if len(left) == 0 {
			p.do(client.OpDelete(string(marker.Key)))
		}
		resp, err := s.client.Txn(ctx).If(p.ifs...).Then(p.then...).Commit()
		if err != nil || !resp.Succeeded || len(left) == 0 {
			return err
		}
	}
}
