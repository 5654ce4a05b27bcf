package bootstrap

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// publishRetryInterval keeps a member from spinning when its proposals fail immediately.
const publishRetryInterval = 100 * time.Millisecond

// A restarted member rejects proposals until it has replayed most of its log, which usually takes a few milliseconds. So the first
// rejections are retried sooner, and without a warning.
const (
	replayRetries       = 10
	replayRetryInterval = 10 * time.Millisecond
)

// Publisher writes the name and client URLs of a member to the log. The exported fields are its dependencies.
type Publisher struct {
	ID, ClusterID uint64
	Config        *config.Config
	Logger        *zap.Logger
	Stopper       *base.Stopper
	Proposer      proposal.Sender
	Reads         readindex.Waiter
	Dialect       legacy.Dialect
	// AwaitVote returns once the member may publish.
	AwaitVote func(context.Context) error
	// AwaitSynced returns once the WAL has synced all entries that were applied before the call.
	AwaitSynced func() error

	cancelAttempt atomic.Pointer[context.CancelFunc]
}

// Run retries until the entry is applied and synced here, and then closes ready. That proves that this member is part of a working
// quorum, and has everything that it has ever shown.
func (p *Publisher) Run(ready chan<- struct{}) {
	for try := 0; ; try++ {
		err := p.publishOnce()
		if err == nil {
			p.Logger.Info("published local member to cluster through raft",
				zap.String("local-member-id", membership.FormatID(p.ID)),
				zap.String("cluster-id", membership.FormatID(p.ClusterID)))
			close(ready)
			return
		}
		wait, replaying := publishRetryInterval, try < replayRetries && errors.Is(err, errs.ErrTooManyRequests)
		if replaying {
			wait = replayRetryInterval
		}
		if !p.Stopper.Sleep(wait) {
			return
		}
		if !replaying {
			p.Logger.Warn("failed to publish local member to cluster through raft", zap.Error(err))
		}
	}
}

// SnapshotInstalled restarts the current attempt. When a member joins under load, its first snapshot often contains the entry, which
// is then never applied here.
func (p *Publisher) SnapshotInstalled() {
	if cancel := p.cancelAttempt.Load(); cancel != nil {
		(*cancel)()
	}
}

func (p *Publisher) awaitTurn() error {
	ctx, cancel := context.WithTimeout(context.Background(), p.Config.RequestTimeout())
	defer cancel()
	err := p.AwaitVote(ctx)
	if err == nil && !p.Dialect.Settled() {
		err = p.Reads.Wait(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errs.ErrTimeout
	}
	return err
}

func (p *Publisher) publishOnce() error {
	if err := p.awaitTurn(); err != nil {
		return err
	}
	for {
		ctx, cancel := context.WithCancel(context.Background())
		p.cancelAttempt.Store(&cancel)
		_, err := p.Proposer.Propose(ctx, &pb.InternalRaftRequest{
			ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
				Member_ID: p.ID,
				MemberAttributes: &membershippb.Attributes{
					Name:       p.Config.Name,
					ClientUrls: config.Strings(p.Config.Cluster.AdvertiseClientURLs),
				},
			},
		})
		installed := ctx.Err() != nil
		cancel()
		if err == nil {
			return p.AwaitSynced()
		}
		if !installed {
			return err
		}
	}
}
