package compare

import (
	"context"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// fakeHost has a function for each call that a Checker makes, so that a test can replace any of them. Those with a comment may be nil.
type fakeHost struct {
	ID     uint64
	Logger *zap.Logger

	Revision    func() (int64, error)
	Hash        func(revision int64) (mvcc.HashKV, error)
	RunningHash func(revision int64) (mvcc.HashKV, error) // Hash
	Compactions func() []mvcc.HashKV
	HasKeys     func(revision int64) bool
	Applied     func() uint64                            // 0
	State       func(index uint64) (apply.Digest, error) // an empty one
	ReadIndex   func(context.Context) error

	Others     func() []uint64
	Voters     func() []uint64 // all members
	Leads      func() bool
	Leader     func() uint64 // follows from Leads
	RunsEtcd   func(member uint64) bool
	Ask        func(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error)
	AskRunning func(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error) // Ask
	AskState   func(ctx context.Context, member, index uint64) (apply.Digest, error)         // the peers compare only keys

	Differs   func()
	Undecided func(reason error, disputed bool) // ignored
	Disputed  func() bool                       // false
	Alarm     func(ctx context.Context, member uint64) error
}

// checkerOf returns a Checker that calls h.
func checkerOf(h fakeHost, o Options) *Checker {
	if h.RunningHash == nil {
		h.RunningHash, h.AskRunning = h.Hash, h.Ask
	}
	if h.Applied == nil {
		h.Applied = func() uint64 { return 0 }
	}
	if h.State == nil {
		h.State = func(uint64) (apply.Digest, error) { return apply.Digest{}, nil }
		h.AskState = func(context.Context, uint64, uint64) (apply.Digest, error) { return apply.Digest{}, errs.ErrNoState }
	}
	if h.Voters == nil {
		h.Voters = func() []uint64 { return append(h.Others(), h.ID) }
	}
	if h.Leader == nil {
		h.Leader = func() uint64 { return map[bool]uint64{true: h.ID}[h.Leads()] }
	}
	if h.Undecided == nil {
		h.Undecided = func(error, bool) {}
	}
	local := fakeLocal{h}
	return newChecker(Host{ID: h.ID, Store: local, Applied: local, Reads: local, Peers: fakePeers{h}, Findings: local, Logger: h.Logger}, o)
}

type fakeLocal struct{ h fakeHost }

func (f fakeLocal) Revision() (int64, error)                   { return f.h.Revision() }
func (f fakeLocal) HashKV(revision int64) (mvcc.HashKV, error) { return f.h.Hash(revision) }
func (f fakeLocal) RunningHashKV(revision int64) (mvcc.HashKV, error) {
	return f.h.RunningHash(revision)
}
func (f fakeLocal) CompactionHashes() []mvcc.HashKV                { return f.h.Compactions() }
func (f fakeLocal) HasKeys(revision int64) bool                    { return f.h.HasKeys(revision) }
func (f fakeLocal) DigestAt(index uint64) (apply.Digest, error)    { return f.h.State(index) }
func (f fakeLocal) Load() uint64                                   { return f.h.Applied() }
func (f fakeLocal) Wait(ctx context.Context) error                 { return f.h.ReadIndex(ctx) }
func (f fakeLocal) Differs()                                       { f.h.Differs() }
func (f fakeLocal) Undecided(reason error, disputed bool)          { f.h.Undecided(reason, disputed) }
func (f fakeLocal) Disputed() bool                                 { return f.h.Disputed != nil && f.h.Disputed() }
func (f fakeLocal) Alarm(ctx context.Context, member uint64) error { return f.h.Alarm(ctx, member) }

type fakePeers struct{ h fakeHost }

func (f fakePeers) Others() []uint64            { return f.h.Others() }
func (f fakePeers) Voters() []uint64            { return f.h.Voters() }
func (f fakePeers) Leader() uint64              { return f.h.Leader() }
func (f fakePeers) RunsEtcd(member uint64) bool { return f.h.RunsEtcd(member) }

func (f fakePeers) HashKV(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error) {
	return f.h.Ask(ctx, member, revision)
}

func (f fakePeers) RunningHashKV(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error) {
	return f.h.AskRunning(ctx, member, revision)
}

func (f fakePeers) DigestAt(ctx context.Context, member, index uint64) (apply.Digest, error) {
	return f.h.AskState(ctx, member, index)
}
