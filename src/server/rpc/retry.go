package rpc

import (
	"context"
	"errors"

	"quoin.dev/api/rpctypes"

	"quoin.dev/server/config"
)

// retryOnLeaderFailure retries do for as long as it times out because the leader failed. The failed request may have been
// applied, so do must be idempotent. Each retry takes a leader change, which bounds the retry rate.
func retryOnLeaderFailure(ctx context.Context, gates config.Features, do func() error) error {
	for {
		err := do()
		if !errors.Is(err, rpctypes.ErrGRPCTimeoutDueToLeaderFail) || ctx.Err() != nil || gates.PlainFailover() {
			return err
		}
	}
}
