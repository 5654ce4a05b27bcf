package concurrency

import (
	"context"
	"fmt"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/client/internal/turn"
)

// keyPrefix returns the prefix of all keys in one wait queue.
func keyPrefix(pfx string) string { return pfx + "/" }

// keyOf returns a session's key in a wait queue.
func keyOf(pfx string, s *Session) string { return fmt.Sprintf("%s%x", keyPrefix(pfx), s.Lease()) }

// waitForTurn waits until key, created at revision, is first in its queue. It fails with ErrSessionExpired if the
// session expires first.
func waitForTurn(ctx context.Context, s *Session, pfx, key string, revision int64) (*pb.ResponseHeader, error) {
	ctx, cancel := s.whileAlive(ctx)
	defer cancel()
	header, err := turn.Wait(ctx, s.client, keyPrefix(pfx), key, revision)
	if err == turn.ErrLost || err != nil && context.Cause(ctx) == ErrSessionExpired {
		return nil, ErrSessionExpired
	}
	return header, err
}
