// Package space keeps a member's database below its quota: it enforces the quota, compacts, defragments, and raises and clears the
// NOSPACE alarm.
//
// policy.go decides, from sizes and time alone. Three loops carry that out, so that none waits for the slow work of another:
//
//	relieve.go  compacts, and tells the writes that wait in Quota whether space is coming
//	defrag.go   defragments, in turn with the other members (turn.go)
//	disarm.go   clears the alarm once all members have capacity
//
// Nothing here changes what an entry means. Compactions and alarms are ordinary entries, and a defragmentation is local. Any member
// may act, so it does not matter which one leads, and members that are etcd are left alone.
package space

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/mvcc"
)

// Options configure a Manager.
type Options struct {
	// AutoDefrag allows automatic defragmentation.
	AutoDefrag bool
	// DropHistory allows compactions near the quota.
	DropHistory bool
	// Interval is the time between two checks while no write waits. The longer delays are multiples of it. 0 = 1 s.
	Interval time.Duration
	// Timeout is how long a peer may take to send its report.
	Timeout time.Duration
}

// Store is the part of store.Store that a Manager uses.
type Store interface {
	Usage() store.Usage
	Footprint(context.Context) (mvcc.Footprint, error)
	Defragment(context.Context) error
	Alarms(pb.AlarmType) []*pb.AlarmMember
}

// Deps are the dependencies of a Manager.
type Deps struct {
	ID      uint64
	Logger  *zap.Logger
	Stopper *base.Stopper
	Store   Store
	Quota   *Quota
	// Leads reports whether this member is the leader.
	Leads func() bool
	// Serving reports whether this member has a leader and is known to hold its cluster's data. It proposes nothing otherwise.
	Serving func() bool
	// Stalled, if not nil, reports whether this member's disk is stalled while its peers' are not.
	Stalled func() bool
	// Others lists the other members, and Ask gets the report of one.
	Others func() []uint64
	Ask    func(ctx context.Context, member uint64) (peerhttp.SpaceReport, error)
	// Compact compacts at a revision. It does nothing if that revision is already compacted.
	Compact func(ctx context.Context, revision int64) error
	// Disarm clears the NOSPACE alarm of a member, and reports whether it was still raised.
	Disarm func(ctx context.Context, member uint64) (bool, error)
}

// Figures is what a Manager has done on its own since the member started, and how many writes wait for it.
type Figures struct {
	Compactions, Defragmentations, FailedDefragmentations, Disarms uint64
	WaitingWrites                                                  int64
}

// Manager manages the space of one member.
type Manager struct {
	Deps
	o Options

	compactions, defragmentations, failedDefragmentations, disarms atomic.Uint64

	defragWanted chan struct{} // capacity 1
	rewriting    chan struct{} // capacity 1: held during a defragmentation, automatic or not
	requested    atomic.Int64  // the clients' defragmentations that run or wait
	tickets      atomic.Uint64 // numbers those
	served       uint64        // the last ticket from before one began; rewriting guards it
	outcome      error         // of that one; rewriting guards it
	turn         turn

	mu    sync.Mutex // guards known and late; no other lock is taken under it
	known knowledge
	late  map[uint64]lateResponse
}

// knowledge is what the loops tell each other.
type knowledge struct {
	// footprint is the last measurement, or nil.
	footprint *mvcc.Footprint
	// blockedBytes is the cost of the largest write that waits.
	blockedBytes int64
	// pressedUntil is a short time after the last write had to wait, or history had to be dropped.
	pressedUntil time.Time
	// rejectedBytes is the cost of the write that was rejected last. It counts until rejectedUntil.
	rejectedBytes int64
	rejectedUntil time.Time
	// No defragmentation starts before failedUntil. Only free pages justify one before futileUntil.
	failedUntil, futileUntil time.Time
}

// New returns a Manager. The caller must start Run.
func New(d Deps, o Options) *Manager {
	o.Interval = cmp.Or(o.Interval, time.Second)
	m := &Manager{Deps: d, o: o, late: map[uint64]lateResponse{}, defragWanted: make(chan struct{}, 1), rewriting: make(chan struct{}, 1)}
	if o.AutoDefrag {
		d.Quota.setFileLimit(fileLimit(d.Quota.LimitBytes()))
	}
	if o.DropHistory {
		d.Quota.setWatermark(situation{quotaBytes: d.Quota.LimitBytes()}.percent(highPercent))
	}
	return m
}

// Run manages the space until the member stops.
func (m *Manager) Run() {
	var loops sync.WaitGroup
	loops.Go((&reliever{Manager: m}).run)
	loops.Go(m.runDisarm)
	if m.o.AutoDefrag {
		loops.Go(newDefragmenter(m).run)
	}
	loops.Wait()
}

// Report returns what this member tells its peers. With a stalled disk it holds up neither their defragmentations nor their disarming.
func (m *Manager) Report() peerhttp.SpaceReport {
	s := m.situation(m.Store.Usage(), time.Now())
	r := peerhttp.SpaceReport{SizeBytes: s.fileBytes, InUseBytes: s.usedBytes, QuotaBytes: s.quotaBytes, HasCapacity: true}
	if m.Stalled == nil || !m.Stalled() {
		r.HasCapacity, r.Ticket = s.hasCapacity(), m.turn.ticket.Load()
		r.Defragmenting = m.turn.taken.Load() || m.requested.Load() > 0
	}
	return r
}

// Figures returns the current figures. It does not wait.
func (m *Manager) Figures() Figures {
	return Figures{
		Compactions: m.compactions.Load(), Defragmentations: m.defragmentations.Load(),
		FailedDefragmentations: m.failedDefragmentations.Load(), Disarms: m.disarms.Load(), WaitingWrites: m.Quota.Waiting(),
	}
}

func (m *Manager) update(change func(*knowledge)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.known)
}

// situation returns the input of the policy.
func (m *Manager) situation(u store.Usage, now time.Time) situation {
	m.mu.Lock()
	k := m.known
	m.mu.Unlock()
	s := situation{
		quotaBytes: m.Quota.LimitBytes(), fileLimitBytes: m.Quota.FileLimitBytes(), fileBytes: u.SizeBytes, usedBytes: u.InUseBytes,
		blockedBytes: k.blockedBytes, alarmed: len(m.Store.Alarms(pb.AlarmType_NOSPACE)) > 0, leads: m.Leads(),
		pressed:      now.Before(k.pressedUntil),
		dropsHistory: m.o.DropHistory, defragments: m.o.AutoDefrag,
		defragFails: now.Before(k.failedUntil), repackingIsFutile: now.Before(k.futileUntil),
	}
	if now.Before(k.rejectedUntil) {
		s.rejectedBytes = k.rejectedBytes
	}
	if f := k.footprint; f != nil && f.CompactRevision == u.CompactRevision && !u.Compacting {
		s.packedBytes, s.historyBytes = f.Bytes, f.HistoryBytes
	}
	return s
}

// peer is the response of another member. err is peerhttp.ErrUnsupported if it is running but cannot report.
type peer struct {
	id     uint64
	report peerhttp.SpaceReport
	err    error
}

func (p peer) down() bool { return p.err != nil && !errors.Is(p.err, peerhttp.ErrUnsupported) }

// lateResponse is one that arrived after its poll had ended.
type lateResponse struct {
	peer
	expires time.Time
}

// poll gets the reports of all other members at once.
func (m *Manager) poll() []peer {
	others := m.Others()
	peers := make([]peer, len(others))
	var asking sync.WaitGroup
	for i, id := range others {
		asking.Go(func() { peers[i] = m.ask(id) })
	}
	asking.Wait()
	return peers
}

// ask waits for only one interval, because writes may be waiting. The request then continues, and its response serves a later call.
func (m *Manager) ask(id uint64) peer {
	response, ended := make(chan peer), make(chan struct{})
	defer close(ended)
	m.Stopper.Go(func() {
		ctx, cancel := context.WithTimeout(m.Stopper.Context(), m.o.Timeout)
		defer cancel()
		report, err := m.Ask(ctx, id)
		select {
		case response <- peer{id, report, err}:
		case <-ended:
			m.mu.Lock()
			defer m.mu.Unlock()
			m.late[id] = lateResponse{peer{id, report, err}, time.Now().Add(m.o.Timeout)}
		}
	})
	select {
	case p := <-response:
		return p
	case <-time.After(m.o.Interval):
	case <-m.Stopper.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if late := m.late[id]; time.Now().Before(late.expires) {
		return late.peer
	}
	return peer{id: id, err: context.DeadlineExceeded}
}

// sleep waits for d, or until wake receives a value. It returns false once the member stops.
func (m *Manager) sleep(d time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-m.Stopper.Done():
	}
	return m.Stopper.Context().Err() == nil
}
