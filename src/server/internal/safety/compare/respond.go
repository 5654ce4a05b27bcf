package compare

import (
	"context"

	"quoin.dev/server/errs"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// This file gives peers what they compare. A member that abstains responds with errs.ErrDiffers.

// HashForPeer is Store.HashKV for a peer.
func (a *Arbiter) HashForPeer(revision int64) (mvcc.HashKV, error) {
	if a.abstains() {
		return mvcc.HashKV{}, errs.ErrDiffers
	}
	return a.Store.HashKV(revision)
}

// RunningHashForPeer is Store.RunningHashKV for a peer.
func (a *Arbiter) RunningHashForPeer(revision int64) (mvcc.HashKV, error) {
	if a.abstains() {
		return mvcc.HashKV{}, errs.ErrDiffers
	}
	return a.Store.RunningHashKV(revision)
}

// DigestForPeer returns the local state at a raft index, once that is applied.
func (a *Arbiter) DigestForPeer(ctx context.Context, index uint64) (apply.Digest, error) {
	if err := a.Store.Applied.Await(ctx, a.Stopper, index); err != nil {
		return apply.Digest{}, err
	}
	if a.abstains() {
		return apply.Digest{}, errs.ErrDiffers
	}
	return a.Store.DigestAt(index)
}
