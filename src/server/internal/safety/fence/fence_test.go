package fence

import (
	"context"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// member is a Fence without a network or a raft core. Tests carry its reports and play raft's part.
type member struct {
	*Fence
	disk     *vfstest.Mem
	faults   *vfstest.Fault // between the fence and disk
	logs     *observer.ObservedLogs
	position uint64
	status   raft.Status
	synced   uint64
	syncErr  error
}

func (m *member) Leader() uint64           { return m.status.Lead }
func (m *member) Status() raft.Status      { return m.status }
func (m *member) Synced() uint64           { return m.synced }
func (m *member) AwaitSynced(uint64) error { return m.syncErr }

func entries(from uint64, terms ...uint64) (list []*raftpb.Entry) {
	for i, term := range terms {
		list = append(list, &raftpb.Entry{Index: new(from + uint64(i)), Term: new(term)})
	}
	return list
}

var three = []membership.Member{
	{ID: 1, PeerURLs: []string{"http://1"}}, {ID: 2, PeerURLs: []string{"http://2"}}, {ID: 3, PeerURLs: []string{"http://3"}},
}

var five = []membership.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}}

func newDisk(t *testing.T) *vfstest.Mem {
	t.Helper()
	disk := vfstest.NewMem()
	NewWithT(t).Expect(vfs.MkdirAll(disk, "/wal", 0o700)).To(Succeed())
	return disk
}

// dataOf describes a directory whose whole log is committed.
func dataOf(t *testing.T, id uint64, disk vfs.FS, terms ...uint64) Data {
	t.Helper()
	w, log := NewWithT(t), raft.NewMemoryStorage()
	if len(terms) > 0 {
		w.Expect(log.Append(entries(1, terms...))).To(Succeed())
		w.Expect(log.SetHardState(&raftpb.HardState{Term: new(terms[len(terms)-1]), Commit: new(uint64(len(terms)))})).To(Succeed())
	}
	return Data{
		MemberID: id, ClusterID: 9, FS: disk, WALDir: "/wal", Position: func() uint64 { return uint64(len(terms)) }, Log: log,
		Origin: func() (lineage.Origin, error) { return lineage.Empty, nil },
	}
}

// start opens a member of five whose whole log is committed. Without a disk it has a new directory.
func start(t *testing.T, id uint64, disk *vfstest.Mem, terms ...uint64) *member {
	t.Helper()
	if disk == nil {
		disk = newDisk(t)
	}
	core, logs := observer.New(zap.DebugLevel)
	m := &member{disk: disk, faults: vfstest.NewFault(disk), logs: logs, position: uint64(len(terms)), synced: math.MaxUint64}
	data := dataOf(t, id, m.faults, terms...)
	data.Position = func() uint64 { return m.position }
	var err error
	m.Fence, err = Open(Options{AutoRejoin: true, RequestTimeout: time.Minute}, data)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	m.Deps = Deps{
		Links:  new(leadership.Monitor),
		Logger: zap.New(core), Stopper: base.NewStopper(), Applied: new(base.AppliedIndex), Node: m,
		Members: func() []membership.Member { return five }, IsPeer: func(uint64) bool { return true },
		Backlogged: func() bool { return false }, Health: health.New(zap.NewNop()), OnFatal: func(err error) { t.Error(err) },
	}
	m.settled = true
	return m
}

// stored returns the state that a power cut would leave.
func (m *member) stored(t *testing.T) *lineage.State {
	t.Helper()
	state, err := lineage.Read(m.disk.PowerCut(nil), "/wal")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return state
}

// count counts one kind of disk operation from now on.
func (m *member) count(op vfstest.Op) *atomic.Int64 {
	n := new(atomic.Int64)
	m.faults.Add(vfstest.Rule{Op: op, Do: func() { n.Add(1) }})
	return n
}

// logged returns the messages since the last call.
func (m *member) logged() (messages []string) {
	for _, entry := range m.logs.TakeAll() {
		messages = append(messages, entry.Message)
	}
	return messages
}

// fatalErrors collects the calls of OnFatal.
func (m *member) fatalErrors() chan error {
	fatal := make(chan error, 10)
	m.OnFatal = func(err error) { fatal <- err }
	return fatal
}

// signals runs an action, and names what it has triggered: an edit or a sighting to save, an exchange with the peers, a wake-up of Run,
// and one of the callers that wait for a verdict.
func (m *member) signals(action func()) string {
	poke, changed, edits, sightings := make(chan struct{}, 1), m.changed, m.edits, m.sightings
	m.wake = make(chan struct{}, 1)
	for _, p := range m.peers {
		p.poke = poke
	}
	action()
	var names []string
	for i, triggered := range []bool{m.edits > edits, m.sightings > sightings, len(poke) > 0, len(m.wake) > 0, isClosed(changed)} {
		if triggered {
			names = append(names, []string{"edit", "sighting", "exchange", "run", "waiters"}[i])
		}
	}
	return strings.Join(names, " ")
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// inBubble runs a subtest with a clock of its own.
func inBubble(t *testing.T, name string, f func(*testing.T, *WithT)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, NewWithT(t)) }) })
}

// pass advances the clock of a bubble, and lets the other goroutines finish what is due.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// background calls f in a goroutine of the bubble, and returns once that has returned or is blocked.
func background(f func() error) chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	synctest.Wait()
	return result
}

// tell delivers one report.
func (m *member) tell(t *testing.T, to *member) {
	t.Helper()
	m.tellUnsaved(t, to)
	NewWithT(t).Expect(to.flush(t.Context(), true)).To(Succeed())
}

func (m *member) tellUnsaved(t *testing.T, to *member) {
	t.Helper()
	body, err := m.reportFor(t.Context(), to.id)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	r, err := to.decodeReport(body)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	r.Members = []membership.Member{}
	for _, one := range five {
		r.Members = append(r.Members, membership.Member{ID: one.ID, PeerURLs: []string{"http://peer"}})
	}
	r.Reached = to.process
	to.receive(r)
}

func (m *member) exchangeWith(t *testing.T, others ...*member) {
	t.Helper()
	for _, other := range others {
		m.tell(t, other)
		other.tell(t, m)
	}
}

// meet lets a member exchange reports with others, and take the next step if it is rejoining.
func (m *member) meet(t *testing.T, others ...*member) {
	t.Helper()
	m.exchangeWith(t, others...)
	NewWithT(t).Expect(m.advanceRejoin(five)).To(Succeed())
}

func (m *member) leads(term, acked uint64, follower *member) {
	m.status.RaftState, m.status.Lead, m.status.HardState = raft.StateLeader, m.id, &raftpb.HardState{Term: new(term)}
	m.status.Progress = map[uint64]tracker.Progress{follower.id: {Match: acked}}
}

func message(kind raftpb.MessageType, from, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: kind.Enum(), From: new(from), Term: new(term)}
}

func snapshot(from, term, index uint64) *raftpb.Message {
	m := message(raftpb.MsgSnap, from, term)
	m.Snapshot = &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Term: new(term), Index: new(index)}}
	return m
}

func TestRejoinStepByStep(t *testing.T) {
	w := NewWithT(t)
	log := []uint64{1, 2, 2, 2}
	leader, b, c, candidate := start(t, 1, nil, log...), start(t, 2, nil, log...), start(t, 3, nil, log...), start(t, 4, nil, log...)
	original := start(t, 5, nil, log...)
	original.meet(t, leader, b, c, candidate)
	candidate.meet(t, b)
	candidate.Appending(message(raftpb.MsgStorageAppend, 4, 3)) // it campaigns, and the original's vote is on its way

	emptied := start(t, 5, nil, 1)
	leader.leads(2, 4, emptied)
	emptied.meet(t, leader, b)
	w.Expect(emptied.Role()).To(Equal(raftnode.Fenced))
	w.Expect(emptied.state.Directory.Lost).To(BeTrue(), "two of five are no quorum")
	w.Expect(leader.decide(5, emptied.process, true)).Error().To(HaveOccurred())
	w.Expect(leader.decide(5, original.process, true)).Error().NotTo(HaveOccurred(), "the original may still come back")

	emptied.meet(t, c)
	w.Expect(emptied.state.Directory.Incarnation).To(BeEquivalentTo(1))
	emptied.meet(t, leader, b)
	w.Expect(emptied.rejoin).To(BeNil(), "no quorum knows the new incarnation yet")
	emptied.meet(t, c)
	w.Expect(emptied.rejoin).To(HaveField("Index", BeEquivalentTo(4)))
	w.Expect(leader.decide(5, original.process, true)).Error().To(HaveOccurred())

	// The old vote must not count, although the candidate has never met the new incarnation.
	vote := message(raftpb.MsgVote, 4, 3)
	vote.LogTerm, vote.Index = new(uint64(2)), new(uint64(3))
	w.Expect(b.Allows(vote)).To(BeTrue(), "raft rejects a shorter log, and learns the term")
	vote.Index = new(uint64(4))
	w.Expect(b.Allows(vote)).To(BeFalse())
	w.Expect(candidate.Allows(message(raftpb.MsgVoteResp, 5, 3))).To(BeTrue())
	b.meet(t, candidate)
	w.Expect(b.Allows(vote)).To(BeTrue())
	w.Expect(candidate.Allows(message(raftpb.MsgVoteResp, 2, 3))).To(BeFalse())
	w.Expect(candidate.Allows(message(raftpb.MsgVoteResp, 2, 4))).To(BeTrue())

	w.Expect(emptied.Allows(message(raftpb.MsgApp, 1, 2))).To(BeFalse())
	w.Expect(emptied.Allows(snapshot(1, 2, 3))).To(BeFalse(), "it had acknowledged more")
	w.Expect(emptied.Allows(snapshot(1, 2, 4))).To(BeTrue())
	emptied.Appending(snapshot(1, 2, 4))
	w.Expect(emptied.Role()).To(Equal(raftnode.Follower))
	emptied.meet(t)
	w.Expect(emptied.Allows(message(raftpb.MsgVote, 4, 3))).To(BeFalse(), "the snapshot is not applied yet")

	emptied.Applied.Advance(4)
	emptied.meet(t)
	w.Expect(emptied.flush(t.Context(), false)).To(Succeed())
	for _, m := range []*member{emptied, start(t, 5, emptied.disk.PowerCut(nil), log...)} {
		w.Expect(m.Allows(message(raftpb.MsgVote, 4, 2))).To(BeFalse(), "it may have voted in that term")
		w.Expect(m.Allows(message(raftpb.MsgVote, 4, 3))).To(BeTrue())
	}
}

// No report has told anybody yet what the member wrote just before it was rolled back.
func TestLeaderRevealsARecentRollback(t *testing.T) {
	heartbeat := func(term, commit uint64) func(*testing.T, *member) {
		return func(t *testing.T, m *member) {
			beat := message(raftpb.MsgHeartbeat, 1, term)
			beat.Commit = new(commit)
			allowed := m.Allows(beat)
			NewWithT(t).Expect(allowed).To(Equal(!m.state.Rejoining))
		}
	}
	report := func(acked uint64, terms ...uint64) func(*testing.T, *member) {
		return func(t *testing.T, m *member) {
			leader := start(t, 1, nil, terms...)
			leader.leads(terms[len(terms)-1], acked, m)
			leader.tell(t, m)
		}
	}
	for name, c := range map[string]struct {
		hear func(*testing.T, *member)
		lost bool
	}{
		"a heartbeat within the log":                   {heartbeat(2, 4), false},
		"the first heartbeat of a new leader":          {heartbeat(3, 0), false},
		"a heartbeat of a deposed leader":              {heartbeat(1, 9), false},
		"a heartbeat beyond the log":                   {heartbeat(2, 5), true},
		"a heartbeat of a term that it had":            {heartbeat(3, 4), true},
		"an acknowledgement within the log":            {report(4, 1, 2, 2, 2, 2), false},
		"an acknowledgement beyond the log":            {report(5, 1, 2, 2, 2, 2), true},
		"an acknowledgement of an entry that it lacks": {report(4, 1, 2, 2, 3), true},
	} {
		t.Run(name, func(t *testing.T) {
			m := start(t, 2, nil, 1, 2, 2)
			m.Appending(&raftpb.Message{Entries: entries(4, 2)})
			c.hear(t, m)
			NewWithT(t).Expect(m.state.Rejoining).To(Equal(c.lost))
		})
	}
}

// A leader that runs etcd sends no reports, so only its messages show that it has another history.
func TestCommittedEntriesAreNeverOverwritten(t *testing.T) {
	appending := func(term, index uint64, terms ...uint64) *raftpb.Message {
		m := message(raftpb.MsgApp, 1, 3)
		m.LogTerm, m.Index, m.Entries = new(term), new(index), entries(index+1, terms...)
		return m
	}
	for name, c := range map[string]struct {
		message *raftpb.Message
		allowed bool
	}{
		"new entries":                     {appending(2, 4, 3), true},
		"repeated entries":                {appending(1, 1, 2, 2, 2, 3), true},
		"a later snapshot":                {snapshot(1, 3, 9), true},
		"another entry at a known index":  {appending(2, 2, 2, 3), false},
		"entries after another entry":     {appending(3, 4, 3), false},
		"a snapshot of a shorter history": {snapshot(1, 3, 3), false},
	} {
		t.Run(name, func(t *testing.T) {
			w := NewWithT(t)
			m := start(t, 2, nil, 1, 2, 2, 2)
			admitted, err := m.Admit(t.Context(), 1, "")
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(m.Allows(c.message)).To(Equal(c.allowed))
			if !c.allowed {
				w.Expect(admitted.Err()).To(MatchError(context.Canceled))
				w.Expect(m.condition(five).refusal).To(MatchError(errs.ErrDiverged))

				w.Expect(m.flush(t.Context(), false)).To(Succeed())
				m = start(t, 2, m.disk.PowerCut(nil), 1, 2, 2, 2)
				w.Expect(m.Allows(snapshot(1, 3, 9))).To(BeFalse(), "a restart is no evidence")
				leader := start(t, 1, nil, 1, 2, 2, 2, 4)
				leader.leads(4, 0, m)
				leader.tell(t, m)
				w.Expect(m.Role()).To(Equal(raftnode.Voter), "the leader has its original data back")
			}
		})
	}
}

// A partition holds a report back while its sender restarts, and a third member tells of the restart first.
func TestDelayedReportAccusesNobody(t *testing.T) {
	w := NewWithT(t)
	m, third, before := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2), start(t, 3, nil, 1, 2)
	before.meet(t, m, third)
	after := start(t, 3, before.disk.PowerCut(nil), 1, 2)
	after.meet(t, third)
	third.meet(t, m)
	before.tell(t, m)
	w.Expect(m.condition(five).notes).To(BeEmpty())
	w.Expect(m.decide(3, before.process, true)).Error().To(HaveOccurred())
}

func TestBlankMemberWaitsForAPeerThatIsOpeningItsData(t *testing.T) {
	synctest.Test(t, testBlankMemberWaits)
}

func testBlankMemberWaits(t *testing.T) {
	w := NewWithT(t)
	m := start(t, 1, nil, 1)
	attempted := func(id uint64, err error) raftnode.Role {
		m.attempted(id, m.peer(id), err, true)
		m.settle(five)
		return m.Role()
	}
	for _, one := range five[1:] {
		m.peer(one.ID)
	}
	for _, one := range five[1:4] {
		w.Expect(attempted(one.ID, syscall.ECONNREFUSED)).To(Equal(raftnode.Follower))
	}
	w.Expect(attempted(5, syscall.ECONNREFUSED)).To(Equal(raftnode.Voter))
	w.Expect(attempted(5, peerhttp.ErrStarting)).To(Equal(raftnode.Follower))
	time.Sleep(startingTimeout)
	w.Expect(attempted(5, peerhttp.ErrStarting)).To(Equal(raftnode.Voter))
}

func TestMalformedReportsAreRejected(t *testing.T) {
	m := start(t, 2, nil, 1, 2)
	const directory = `"directory":{"runs":[{"id":1}]}`
	for _, body := range []string{
		``, `null`, `{"member":1,"cluster":9}`, `{"member":1,"cluster":8,` + directory + `}`, `{"member":2,"cluster":9,` + directory + `}`,
		`{"member":1,"cluster":9,"peers":{"3":{}},` + directory + `}`,
		`{"member":1,"cluster":9,"history":{"spans":[{"term":3,"first":9,"last":9},{"term":2,"first":1,"last":2}]},` + directory + `}`,
	} {
		response := httptest.NewRecorder()
		m.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)))
		NewWithT(t).Expect(response.Code).To(Equal(http.StatusBadRequest), body)
	}
}

// The logs do not conflict, as if the leader no longer listed its first terms.
func TestMemberThatRanAloneIsNotOverwritten(t *testing.T) {
	for listed, want := range map[int]error{1: errs.ErrDiverged, 3: errs.ErrRejoining} {
		leader := start(t, 5, nil, 1, 2, 2, 2)
		start(t, 1, nil, 1, 2, 2, 2).meet(t, leader)
		m := start(t, 1, nil, 1, 2, 2)
		m.Members = func() []membership.Member { return five[:listed] }
		leader.leads(2, 0, m)
		leader.tell(t, m)
		NewWithT(t).Expect(m.condition(m.Members()).refusal).To(MatchError(want))
	}
}

func TestPeerKeepsUp(t *testing.T) {
	w := NewWithT(t)
	m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	w.Expect(m.PeerKeepsUp(time.Time{})).To(BeFalse())
	other.tell(t, m)
	w.Expect(m.PeerKeepsUp(time.Time{})).To(BeTrue())
	w.Expect(m.PeerKeepsUp(time.Now())).To(BeFalse(), "its report is too old")
	other.Backlogged = func() bool { return true }
	other.tell(t, m)
	w.Expect(m.PeerKeepsUp(time.Time{})).To(BeFalse())
}

func TestPeerStalled(t *testing.T) {
	w := NewWithT(t)
	m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	w.Expect(m.PeerStalled(2)).To(BeFalse(), "it has never reported")
	for _, reason := range []error{health.ErrDiskStalled, nil} {
		other.Health.Set(health.DiskHung, reason)
		other.tell(t, m)
		w.Expect(m.PeerStalled(2)).To(Equal(reason != nil))
	}
	m.peers[2].heard = time.Time{}
	w.Expect(m.PeerStalled(2)).To(BeTrue(), "its next report may wait for the disk")
}

func TestResumedMemberElectsNoShorterLog(t *testing.T) {
	w := NewWithT(t)
	m := start(t, 1, nil, 1, 2)
	m.state.Directory.Resumed.Floor = lineage.Position{Term: 2, Index: 4}
	hears := func(index uint64) bool {
		vote := message(raftpb.MsgVote, 2, 9)
		vote.LogTerm, vote.Index = new(uint64(2)), new(index)
		return m.Allows(vote)
	}
	w.Expect(hears(3)).To(BeFalse())
	w.Expect(hears(4)).To(BeTrue())
	w.Expect(m.Allows(message(raftpb.MsgVoteResp, 2, 9))).To(BeFalse())
	m.Appending(&raftpb.Message{Entries: entries(3, 2, 2)})
	w.Expect(hears(3)).To(BeTrue(), "without pre-vote, it learns the terms of the others only from their requests")
}

// Raft would elect it alone, whatever its floor.
func TestCopyOfASoleVoterDoesNotResume(t *testing.T) {
	for _, wasAlone := range []bool{true, false} {
		m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2, 2)
		m.lose(lineage.ErrRolledBack)
		other.tell(t, m)
		m.peers[2].report.Members = five[:2]
		m.resume([]membership.Member{{ID: 1}, {ID: 2, IsLearner: wasAlone}})
		NewWithT(t).Expect(m.state.Rejoining).To(Equal(wasAlone))
	}
}

// The copy may have accepted writes since it was put back. If the longest log lists neither its term nor its runs, nothing would show that.
func TestCopyResumesOnlyIfItCanBeCompared(t *testing.T) {
	for _, c := range []struct {
		elections, restarts int
		absent, resumes     bool // an absent member makes both sides keep runs from long before the copy
	}{
		{1, 1, false, true}, {50, 0, false, true}, {50, 1, false, true}, {1, 50, false, true}, {50, 50, false, false},
		{50, 1, true, true}, {50, 50, true, false},
	} {
		terms := []uint64{1, 2, 3}
		m := start(t, 1, nil, terms...)
		for i := range c.elections {
			terms = append(terms, uint64(4+i))
		}
		if c.absent {
			m.state.Directory.Pins = map[uint64]uint64{4: 1}
		}
		for range 40 {
			m.state.Directory = m.state.Directory.Restarted(m.position)
		}
		intact, seen := start(t, 2, nil, terms...), m.state.Directory.At(m.position+1)
		for range c.restarts {
			seen = seen.Restarted(m.position + 1)
		}
		m.state.Directory = m.state.Directory.Restarted(m.position)
		m.process = m.state.Directory.Process()
		intact.state.Peers[1] = seen
		intact.tell(t, m)
		w := NewWithT(t)
		w.Expect(m.state.Rejoining).To(BeTrue(), "%+v", c)
		m.peers[2].report.Members = five[:2]
		m.resume(five[:2])
		w.Expect(m.state.Rejoining).To(Equal(!c.resumes), "%+v", c)
	}
}

// Two of three initial members are emptied, and the third leads a cluster that has grown to five.
func TestEmptiedInitialMembersDoNotServeASecondCluster(t *testing.T) {
	w := NewWithT(t)
	leader := start(t, 3, nil, 1, 2, 2)
	leader.meet(t, start(t, 1, nil, 1, 2, 2), start(t, 2, nil, 1, 2, 2))
	a, b := start(t, 1, nil, 1, 3), start(t, 2, nil, 1, 3)
	for _, m := range []*member{a, b} {
		m.state.History.Origin, m.Members = lineage.Empty, func() []membership.Member { return three }
		leader.leads(2, 0, m)
		leader.tell(t, m)
		m.peers[3].heard = time.Time{}
	}
	a.meet(t, b)
	w.Expect(a.Role()).To(Equal(raftnode.Fenced))
	w.Expect(b.Role()).To(Equal(raftnode.Fenced))
}

func TestQuorumOutlastsALeaderOfAnotherHistory(t *testing.T) {
	a, b := start(t, 1, nil, 1, 2, 2, 2), start(t, 2, nil, 1, 2, 2, 2)
	for _, m := range []*member{a, b} {
		m.Members = func() []membership.Member { return three }
		NewWithT(t).Expect(m.Allows(snapshot(3, 3, 3))).To(BeFalse())
	}
	a.meet(t, b)
	NewWithT(t).Expect(a.Role()).To(Equal(raftnode.Voter))
}

func TestProxyErrorsDoNotEndAVerdict(t *testing.T) {
	m := start(t, 1, nil, 1, 2, 2)
	start(t, 2, nil, 1, 3).tell(t, m)
	m.receiveRoster(2, peerhttp.Roster{Process: "2/7"})
	NewWithT(t).Expect(m.decide(2, 7, true)).Error().To(HaveOccurred())
}

// Only the checksum of a term tells apart two leaders that a rolled-back majority has elected in it. After a snapshot the log cannot
// supply it any more.
func TestChecksumOfATermIsSavedWithoutNewsFromPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		m := start(t, 1, nil, 1, 2)
		m.meet(t, start(t, 2, nil, 1, 2))
		go m.saveProgress()
		time.Sleep(exchangeInterval * 3 / 2)
		m.Appending(&raftpb.Message{Entries: entries(3, 2), Commit: new(uint64(3))})
		m.Stopper.Stop()
		synctest.Wait()
		_, stored, err := lineage.OpenFile(m.disk, "/wal")
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(stored.History.Spans[1].Sum).NotTo(BeZero())
	})
}

func TestSnapshotPromptsAnExchangeForTheSkippedTerms(t *testing.T) {
	m, poke := start(t, 1, nil, 1, 2), make(chan struct{}, 1)
	m.meet(t, start(t, 2, nil, 1, 2))
	m.peer(2).poke, m.snapshotFrom = poke, 2
	m.Appending(snapshot(2, 2, 10))
	NewWithT(t).Expect(poke).To(Receive())
}

func TestRestartedPeerIsAdmittedAtOnceAndSavedBeforeTheWAL(t *testing.T) {
	w := NewWithT(t)
	witness, peer := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	witness.meet(t, peer)
	peer.Close()
	peer = start(t, 2, peer.disk, 1, 2)
	peer.tellUnsaved(t, witness)
	stored := func() uint64 {
		state, err := lineage.Read(witness.disk, "/wal")
		w.Expect(err).NotTo(HaveOccurred())
		return state.Peers[2].Process()
	}
	w.Expect(witness.Admit(t.Context(), 2, peer.Process())).Error().To(Succeed())
	w.Expect(stored()).NotTo(Equal(peer.process))
	witness.status.Lead = witness.id
	w.Expect(witness.decide(2, peer.process, true)).Error().To(MatchError(errNotJudged), "but not by a leader")
	w.Expect(witness.SaveSightings()).To(Succeed())
	w.Expect(stored()).To(Equal(peer.process))
	w.Expect(witness.decide(2, peer.process, true)).Error().To(Succeed())
}

// etcd would count the vote that the member has forgotten.
func TestEmptiedMemberExitsIfAVoterRunsEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, leader := NewWithT(t), start(t, 1, nil, 1, 2)
		start(t, 5, nil, 1, 2).meet(t, leader)
		emptied := start(t, 5, nil, 1)
		leader.leads(2, 2, emptied)
		emptied.meet(t, leader)
		p := emptied.peer(4)
		p.etcd, p.heard = true, time.Now()
		w.Expect(emptied.advanceRejoin(five)).To(MatchError(ContainSubstring("runs etcd or an older quoin")))

		withLearner := slices.Clone(five)
		withLearner[3].IsLearner = true
		w.Expect(emptied.etcdAmong(withLearner)).To(BeEmpty())
		time.Sleep(time.Hour) // it may have been upgraded
		w.Expect(emptied.advanceRejoin(five)).To(Succeed())
	})
}

func TestStateIsSavedOnlyIfNecessary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), start(t, 1, nil, 1, 2, 2)
		saves := m.count(vfstest.OpSync)
		flush := func() error { return m.flush(t.Context(), false) }
		w.Expect(flush()).To(Succeed())
		w.Expect(m.SaveSightings()).To(Succeed())
		w.Expect(saves.Load()).To(BeZero())

		m.synced, m.position = 2, 77
		w.Expect(m.signals(func() { w.Expect(m.flush(t.Context(), true)).To(Succeed()) })).To(BeEmpty(), "nobody waits for progress")
		w.Expect(m.stored(t).Directory.Runs[0].End).To(BeEquivalentTo(77))
		w.Expect(m.stored(t).History.Last()).To(BeEquivalentTo(2), "the stored history must end where the synced WAL does")

		m.faults.Add(vfstest.Rule{Op: vfstest.OpSync, Delay: time.Second})
		m.SetServed()
		changed, first, second := m.changed, background(flush), background(flush)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		w.Expect(m.flush(canceled, false)).To(MatchError(context.Canceled))
		w.Expect(changed).NotTo(BeClosed())
		w.Expect([]error{<-first, <-second}).To(HaveEach(Succeed()))
		w.Expect(changed).To(BeClosed())
		w.Expect(saves.Load()).To(BeEquivalentTo(2), "one save covers both callers")

		progress := background(func() error { return m.flush(t.Context(), true) })
		w.Expect(m.flush(canceled, false)).To(Succeed(), "without edits, a caller does not wait for the disk")
		w.Expect(<-progress).To(Succeed())
	})
}

func TestFailedSaveIsFatal(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2)
	fatal := m.fatalErrors()
	start(t, 2, nil, 1, 2).tellUnsaved(t, m)
	m.faults.Add(vfstest.Rule{Op: vfstest.OpSync, Err: syscall.EIO})
	for range 2 {
		err := m.SaveSightings()
		w.Expect(err).To(And(MatchError(syscall.EIO), MatchError(HavePrefix("member: save the identity of the data directory: "))))
		w.Expect(fatal).To(Receive(Equal(err)))
	}
}

func TestAwaitVote(t *testing.T) {
	steps := []func(*member){
		func(m *member) { m.Appending(&raftpb.Message{Entries: entries(2, 2, 2)}) },
		func(m *member) { m.Applied.Advance(2) },
		func(m *member) { m.locked(func() { m.regainVote(2) }) },
	}
	for missing, name := range []string{"no entry of a leader", "the entry is not applied", "it is rejoining"} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, 1)
			m.lose(lineage.ErrEmptied)
			for i, step := range steps {
				if i != missing {
					step(m)
				}
			}
			result := background(func() error { return m.AwaitVote(t.Context()) })
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			m.locked(m.announce) // about a peer
			w.Expect(m.AwaitVote(ctx)).To(MatchError(context.DeadlineExceeded))
			w.Expect(result).NotTo(Receive())
			steps[missing](m)
			w.Expect(<-result).To(Succeed())
		})
	}
	inBubble(t, "after a restart", func(t *testing.T, w *WithT) {
		m := start(t, 1, nil, 1, 2)
		w.Expect(m.AwaitVote(t.Context())).To(Succeed())
		m.syncErr = syscall.EIO
		w.Expect(m.AwaitVote(t.Context())).To(MatchError(errs.ErrStopped))
	})
}

func TestOnlyAnIntactMemberRecordsThatItServed(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2)
	m.peer(2)
	m.state.Rejoining = true
	w.Expect(m.signals(m.SetServed)).To(BeEmpty())
	w.Expect(m.State().Directory.Served).To(BeZero())
	m.state.Rejoining = false
	w.Expect(m.signals(m.SetServed)).To(Equal("edit exchange"))
	w.Expect(m.State().Directory.Served).To(BeEquivalentTo(1))
}

func TestQueriesFollowThePeersLastReport(t *testing.T) { synctest.Test(t, testQueries) }

func testQueries(t *testing.T) {
	w := NewWithT(t)
	m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2, 2, 2)
	type view struct {
		committed                  uint64
		reported, rejoining, votes bool
	}
	look := func() view {
		committed, reported := m.Committed(2)
		return view{committed, reported, m.PeerRejoining(2), m.Votes(2)}
	}
	w.Expect(look()).To(Equal(view{votes: true}))
	other.synced = 3
	other.tell(t, m)
	w.Expect(look()).To(Equal(view{committed: 3, reported: true, votes: true}))
	other.state.Rejoining = true
	other.tell(t, m)
	w.Expect(look()).To(Equal(view{committed: 3, reported: true, rejoining: true}))
	w.Expect(m.CheckPeers(3)).To(Succeed())

	m.receiveRoster(2, peerhttp.Roster{})
	w.Expect(look()).To(Equal(view{votes: true}), "it runs etcd now")
	w.Expect(m.CheckPeers(3)).To(MatchError(HavePrefix("member 2 runs etcd")))
	w.Expect(m.CheckPeers(2)).To(Succeed(), "a member is no obstacle to itself")
}

func TestPeerStallIsNotInferredWhileThisMemberSaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), start(t, 1, nil, 1, 2)
		start(t, 2, nil, 1, 2).tell(t, m)
		time.Sleep(3*exchangeInterval - 1)
		w.Expect(m.PeerStalled(2)).To(BeFalse())
		time.Sleep(time.Nanosecond)
		w.Expect(m.PeerStalled(2)).To(BeTrue())
		m.SetServed()
		w.Expect(m.PeerStalled(2)).To(BeFalse())
	})
}

func TestStandingIsDurableAndReported(t *testing.T) {
	w := NewWithT(t)
	m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	saves := m.count(vfstest.OpSync)
	for _, s := range []lineage.Standing{{Contested: true}, {Contested: true, Lacking: true}, {}} {
		saves.Store(0)
		m.SetStanding(s)
		w.Expect(m.stored(t).Standing).To(Equal(s))
		w.Expect(m.Standing()).To(Equal(s))
		m.SetStanding(s)
		w.Expect(saves.Load()).To(BeEquivalentTo(1), "an unchanged standing is not saved again")
		m.tell(t, other)
		w.Expect(other.PeerContests()).To(Equal(s.Contested && !s.Lacking), "%+v", s)
	}
}
