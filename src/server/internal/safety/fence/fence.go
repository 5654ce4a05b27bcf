// Package fence keeps members that have forgotten something, or that have a different history, out of the raft group, and brings
// the former back.
//
// Raft assumes that a member remembers its votes and its log. So members exchange reports (exchange.go) about their own data and
// about what they have seen of each other's, before any raft message and then every second. Package lineage judges them. The
// verdicts (judge.go), once acted on (receive.go), control which process may connect (gate.go) and which messages raft may see
// (guard.go).
//
//	             a peer knows more             a quorum knows the            the leader's snapshot
//	             than the directory            new incarnation               is applied
//	voting ───────────────────────────▶ lost ────────────────────▶ rejoining ──────────────────────▶ voting
//
// A lost member exchanges no raft messages. It keeps its member ID, so the quorum never shrinks, and the leader's snapshot
// (rejoin.go) restores everything that it has ever acknowledged. If rollbacks leave no quorum, resume.go applies. Peers without
// this protocol, such as etcd, are trusted as before. README.md explains the protocol by example.
package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// Options are the settings of a Fence.
type Options struct {
	// DataDir appears in advice.
	DataDir string
	// AutoRejoin lets a lost member rejoin. Without it the member exits.
	AutoRejoin bool
	// ElectionTimeout is raft's. RequestTimeout bounds one exchange, in which the receiver may sync a file and call back.
	ElectionTimeout, RequestTimeout time.Duration
	// Listen is how long a blank member waits to be contacted before it votes. A cluster that has grown from this member alone is
	// not in its flags, so it cannot ask.
	Listen time.Duration
	// Forgot says why the member is rejoining, if the directory is marked so and the reason is known.
	Forgot error
}

// Deps are the dependencies of a Fence.
type Deps struct {
	Logger  *zap.Logger
	Stopper *base.Stopper
	Health  *health.State
	Peers   peerhttp.Client
	Applied *base.AppliedIndex
	Reads   readindex.Waiter
	// Members returns the current members. IsPeer reports whether a member, listed or not, may talk to this one.
	Members func() []membership.Member
	IsPeer  func(id uint64) bool
	Node    interface {
		Leader() uint64
		Status() raft.Status
		Synced() uint64
		AwaitSynced(index uint64) error
	}
	// Backlogged is health.Monitor.Backlogged.
	Backlogged func() bool
	// Links supplies a part of this member's reports, and takes that of its peers'. The fence only carries it.
	Links interface {
		Report() leadership.Report
		Receive(from uint64, r leadership.Report)
	}
	// SendSnapshot starts a transfer. The caller reports its result to SnapshotSent.
	SendSnapshot func(*raftpb.Message)
	// OnSplit is called, in its own goroutine, when this member turns out to have bootstrapped beside the cluster that it belongs to.
	OnSplit func(members []membership.Member)
	// OnFatal is called when the member cannot continue.
	OnFatal func(error)
}

// Fence implements peer.Gate and raftnode.Guard for one member.
type Fence struct {
	Deps
	options       Options
	id, clusterID uint64
	process       uint64
	position      func() uint64 // of the WAL
	started       time.Time
	wake          chan struct{} // capacity 1: Run has something to do
	sighted       chan struct{} // capacity 1: saveProgress has a sighting to save
	// elected is closed once the log has an entry of a leader. firstElected is its index, or 0 if it was there at startup.
	elected      chan struct{}
	firstElected uint64

	saving chan struct{} // capacity 1: the right to use file. It is taken before mu.
	file   *lineage.File // nil after Close

	mu      sync.Mutex // guards the fields below; the raft core takes it for every message
	state   lineage.State
	term    uint64 // raft's
	peers   map[uint64]*peer
	etcd    *admission    // of all peers that send no reports
	changed chan struct{} // closed and replaced when a verdict may have changed
	// settled is set once every peer has had the chance to object to this member. It does not vote before.
	settled bool
	// filtered is set once a proxy has blocked a report.
	filtered bool
	// edits counts the changes of state that must be durable before anybody relies on them. saved counts those that are.
	edits, saved uint64
	// sightings and savedSightings count the new processes of peers likewise. A follower must save those only before its next write to
	// the WAL, and so before it acknowledges or votes. A leader hears a process only afterwards, because that process could complete a
	// quorum with what the leader has synced earlier.
	sightings, savedSightings uint64
	// replaced counts the incarnations of peers that this process has seen end. Votes of terms up to voidUpTo may be theirs.
	replaced, voidUpTo uint64
	reports            uint64 // made so far
	snapshotFrom       uint64 // the sender of the last snapshot
	lost               error  // what this member has forgotten, if this process found out
	rejoin             *request
	restoring          bool // the snapshot that rejoin asks for has arrived
	notes              []error
	// splitFrom is the member list for OnSplit, and splitReported is set once that has been called.
	splitFrom     []membership.Member
	splitReported bool
}

// peer is what this process knows about another member.
type peer struct {
	poke chan struct{} // capacity 1: exchange reports now; nil until somebody polls the peer
	// contacted means that it had the chance to object to this member.
	contacted bool
	// report is its latest one, received at heard. It is nil for a peer that has sent none, or that no longer can.
	report *report
	heard  time.Time
	// etcd means that it responds, but not to reports. unreachable means that the last attempt failed, and starting that it
	// failed because the peer is opening its data.
	etcd, unreachable, starting bool
	// reached is the process that last responded at its peer URL.
	reached uint64
	// seen is the last of its reports from which this member has learned about third members.
	seen seen
	// diverged and forgot are the verdicts that keep it out.
	diverged, forgot error
	// admission lets a process exchange raft messages with this member. It is nil if none may.
	admission *admission
	// served identifies its last request for a snapshot, unless that transfer has failed.
	served uint64
	// bases are those of the exchanges that it starts.
	bases bases
}

// admission is the permission of one process.
type admission struct {
	process   uint64
	edits     uint64 // must be saved before it counts
	sightings uint64 // must be saved before it counts on a leader
	ctx       context.Context
	revoke    context.CancelFunc
}

// peer returns the entry of a member. The caller holds mu.
func (f *Fence) peer(id uint64) *peer {
	p := f.peers[id]
	if p == nil {
		p = new(peer)
		f.peers[id] = p
	}
	return p
}

// current returns the state with the WAL's present position. The caller holds mu.
func (f *Fence) current() *lineage.State {
	f.state.Directory = f.state.Directory.At(f.position())
	return &f.state
}

// durable returns a copy of the state for saving. Its history ends where the synced WAL does. The caller holds mu.
func (f *Fence) durable() lineage.State {
	state := f.current().Clone()
	state.History = state.History.Through(f.Node.Synced())
	return state
}

// announce wakes everything that waits for a verdict. The caller holds mu.
func (f *Fence) announce() {
	close(f.changed)
	f.changed = make(chan struct{})
	signal(f.wake)
}

// pokeAll starts an exchange with every peer. The caller holds mu.
func (f *Fence) pokeAll() {
	for _, p := range f.peers {
		signal(p.poke)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// flush returns once all edits so far are durable. If always is set, it also saves how far the members have written.
func (f *Fence) flush(ctx context.Context, always bool) error {
	f.mu.Lock()
	needed, done := f.edits, f.saved >= f.edits
	f.mu.Unlock()
	if done && !always {
		return nil
	}
	select {
	case f.saving <- struct{}{}:
		defer func() { <-f.saving }()
	case <-ctx.Done():
		return ctx.Err()
	}
	f.mu.Lock()
	state, edits, sightings, done := f.durable(), f.edits, f.sightings, f.saved >= needed
	f.mu.Unlock()
	if done && !always {
		return nil
	}
	if f.file == nil {
		return errs.ErrStopped
	}
	if err := f.file.Save(state); err != nil {
		err = fmt.Errorf("member: save the identity of the data directory: %w", err)
		f.OnFatal(err)
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.saved < edits || f.savedSightings < sightings {
		f.saved, f.savedSightings = edits, sightings
		f.announce()
	}
	return nil
}

// SaveSightings returns once every process that this member has admitted is on record. It must precede each write to the WAL.
func (f *Fence) SaveSightings() error {
	f.mu.Lock()
	done := f.savedSightings == f.sightings
	f.mu.Unlock()
	if done {
		return nil
	}
	return f.flush(context.Background(), true)
}

// AwaitVote returns once the member has synced and applied an entry of a leader, and is not rejoining. A member must not publish its
// client URLs earlier: peers take them as proof that it has had data. Errors: errs.ErrStopped and that of ctx.
func (f *Fence) AwaitVote(ctx context.Context) error {
	if err := f.Stopper.Await(ctx, f.elected); err != nil {
		return err
	}
	if err := f.awaitApplied(ctx, f.firstElected); err != nil {
		return err
	}
	if f.Node.AwaitSynced(f.firstElected) != nil {
		return errs.ErrStopped
	}
	for {
		f.mu.Lock()
		rejoining, changed := f.state.Rejoining, f.changed
		f.mu.Unlock()
		if !rejoining {
			return nil
		}
		if err := f.Stopper.Await(ctx, changed); err != nil {
			return err
		}
	}
}

func (f *Fence) awaitApplied(ctx context.Context, index uint64) error {
	done := make(chan struct{})
	defer f.Applied.After(index, func() { close(done) })()
	return f.Stopper.Await(ctx, done)
}

// CatchingUp reports whether this member is rejoining and has found a quorum to do so.
func (f *Fence) CatchingUp() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Rejoining && !f.state.Directory.Lost && (f.restoring || f.leader() != nil)
}

// State returns what this member knows about its history and about the directories of its peers.
func (f *Fence) State() lineage.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current().Clone()
}

// SetServed records that a quorum has committed a proposal of this process, and that it is applied and synced here.
func (f *Fence) SetServed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.state.Rejoining {
		f.state.Directory = f.state.Directory.Serving()
		f.edits++
		f.pokeAll()
	}
}

// CheckPeers returns an error if a voting peer would keep another member from rejoining.
func (f *Fence) CheckPeers(rejoiner uint64) error {
	members := slices.DeleteFunc(slices.Clone(f.Members()), func(m membership.Member) bool { return m.ID == rejoiner })
	f.mu.Lock()
	defer f.mu.Unlock()
	if obstacle := f.etcdAmong(members); obstacle != "" {
		return errors.New(obstacle)
	}
	return nil
}

// PeerKeepsUp reports whether another voter has responded after a time, and did not report that its database is backlogged.
func (f *Fence) PeerKeepsUp(after time.Time) bool {
	members := f.Members()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(members, func(m membership.Member) bool {
		p := f.peers[m.ID]
		return p != nil && !m.IsLearner && p.heard.After(after) && (p.etcd || p.admission != nil && !p.report.Backlogged)
	})
}

// PeerStalled reports whether a peer has said that its disk is stalled, or has stopped reporting. A report waits for the sender's disk
// if it has something new to store, so silence proves nothing while this member has.
func (f *Fence) PeerStalled(id uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peers[id]
	return p != nil && !p.etcd && p.report != nil && (p.report.Stalled || !f.heardLately(p) && f.saved >= f.edits)
}

// Committed returns the last committed entry that a peer has reported as synced, if it has sent this process a report.
func (f *Fence) Committed(id uint64) (index uint64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.peers[id]; p != nil && p.report != nil {
		return p.report.History.Commit - min(p.report.Unsynced, p.report.History.Commit), true
	}
	return 0, false
}

// PeerRejoining reports whether a peer has said that it lost its data and does not vote yet.
func (f *Fence) PeerRejoining(id uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peers[id]
	return p != nil && p.report != nil && p.report.Rejoining
}

// Votes reports whether a member takes part in elections and holds the data of this cluster, as far as this one knows.
func (f *Fence) Votes(id uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peers[id]
	return p == nil || p.diverged == nil && p.forgot == nil && (p.report == nil || !p.report.Rejoining)
}
