//go:build !race

package fence

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// The model runs up to five real fences around a minimal raft, in which an election or a round of replication is one step. It has one
// goroutine, so the race detector would only slow it down.

const maxNodes = 5

// set has a bit for each node, by its index.
type set uint8

func (s set) has(n *node) bool { return s&n.bit() != 0 }
func (s set) size() int        { return bits.OnesCount8(uint8(s)) }

func (s set) String() (text string) {
	for i := range maxNodes {
		if s&(1<<i) != 0 {
			text += fmt.Sprint(i + 1)
		}
	}
	return "{" + text + "}"
}

// write identifies a log entry. The empty entries of leaders, and the bootstrap, are 0.
type write int

type logEntry struct {
	term  uint64
	write write
}

// volume is a data directory. Its slices are never changed in place.
type volume struct {
	origin       lineage.Origin
	log          []logEntry
	term, commit uint64
	position     uint64
	stored       *lineage.State
	// version counts the changes, and seen holds the version at which each peer was last met. Only the checks read them.
	version int
	seen    [maxNodes]int
}

func newVolume(origin lineage.Origin) volume {
	return volume{origin: origin, log: []logEntry{{term: 1}}, term: 1, commit: 1}
}

func (v *volume) end() lineage.Position {
	return lineage.Position{Term: v.log[len(v.log)-1].term, Index: uint64(len(v.log))}
}

func (v *volume) has(w write) bool {
	return slices.ContainsFunc(v.log, func(e logEntry) bool { return e.write == w })
}

func (v *volume) entriesAfter(index uint64) (list []*raftpb.Entry) {
	for i, e := range v.log[index:] {
		list = append(list, &raftpb.Entry{Index: new(index + uint64(i) + 1), Term: new(e.term), Data: []byte{byte(e.write)}})
	}
	return list
}

type node struct {
	volume
	f     *Fence
	id    uint64
	leads bool
	match [maxNodes]uint64
	// members is the whole cluster. started is the last write before this process, or -1 once it has served.
	members []membership.Member
	started write
}

func (n *node) bit() set { return 1 << (n.id - 1) }

func (n *node) Leader() uint64 {
	if n.leads {
		return n.id
	}
	return raft.None
}

func (n *node) Synced() uint64           { return math.MaxUint64 }
func (n *node) AwaitSynced(uint64) error { return nil }

func (n *node) Status() (s raft.Status) {
	if n.leads {
		s.RaftState, s.HardState = raft.StateLeader, &raftpb.HardState{Term: new(n.term)}
		s.Progress = map[uint64]tracker.Progress{}
		for i, m := range n.members {
			s.Progress[m.ID] = tracker.Progress{Match: n.match[i]}
		}
	}
	return s
}

var (
	noLog   = zap.NewNop()
	healthy = health.New(noLog)
)

// attach makes f the node's fence.
func (n *node) attach(f *Fence) {
	n.f, f.settled, f.position = f, true, func() uint64 { return n.position }
	f.Deps = Deps{
		Links:  new(leadership.Monitor),
		Logger: noLog, Health: healthy, Applied: new(base.AppliedIndex), Node: n, Backlogged: func() bool { return false },
		Members: func() []membership.Member { return n.members }, IsPeer: func(uint64) bool { return true },
	}
}

// saved returns the volume as a crash would leave it.
func (n *node) saved() volume {
	v := n.volume
	v.stored = new(n.f.State())
	return v
}

// start runs a new process on a volume, whose log is compacted up to the commit index.
func (w *world) start(n *node, v volume) {
	*n = node{volume: v, id: n.id, members: n.members, started: w.writes}
	n.version++
	log := raft.NewMemoryStorage()
	_ = log.ApplySnapshot(snapshot(0, v.log[v.commit-1].term, v.commit).GetSnapshot())
	_ = log.Append(v.entriesAfter(v.commit))
	_ = log.SetHardState(&raftpb.HardState{Term: new(v.term), Commit: new(v.commit)})
	data := Data{
		MemberID: n.id, Log: log, Position: func() uint64 { return v.position }, Origin: func() (lineage.Origin, error) { return v.origin, nil },
	}
	if v.stored != nil {
		v.stored = new(v.stored.Clone())
	}
	state, _ := data.state(v.stored) // nothing above can fail
	n.attach(newFence(Options{AutoRejoin: true}, data, state, nil))
}

func (n *node) clone() *node {
	c, f := *n, n.f
	c.attach(&Fence{
		options: f.options, id: f.id, process: f.process, elected: make(chan struct{}), changed: make(chan struct{}),
		state: f.state.Clone(), term: f.term, peers: map[uint64]*peer{}, edits: f.edits, saved: f.saved, replaced: f.replaced,
		sightings: f.sightings, savedSightings: f.savedSightings,
		voidUpTo: f.voidUpTo, reports: f.reports, lost: f.lost, rejoin: f.rejoin, restoring: f.restoring,
	})
	for id, p := range f.peers {
		c.f.peers[id] = new(*p)
	}
	return &c
}

// persist tells the fence what raft has changed in the volume.
func (n *node) persist(m *raftpb.Message) {
	n.position, n.version = n.position+1, n.version+1
	m.Term, m.Commit = new(n.term), new(n.commit)
	n.f.Appending(m)
	// Any write after the start stands for the entry in which the member publishes its client URLs.
	if n.started >= 0 && n.log[n.commit-1].write > n.started && !n.f.state.Rejoining {
		n.started = -1
		n.f.SetServed()
	}
}

func (n *node) follow(term uint64) {
	if n.leads = false; term > n.term {
		n.term = term
		n.persist(new(raftpb.Message))
	}
}

// world is a cluster with the facts that the checks need.
type world struct {
	nodes  []*node
	cutOff set // the minority side of a partition
	writes write
	acked  []write
	// blind means that a quorum has lost data and cannot know it.
	blind bool
	// serving is the last quorum whose members have all served one history.
	serving   set
	flaw      flaw
	violation string
}

func (w *world) clone() *world {
	c := *w
	c.nodes = slices.Clone(w.nodes)
	for i, n := range w.nodes {
		c.nodes[i] = n.clone()
	}
	return &c
}

func (w *world) violate(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
	}
}

func (w *world) reaches(a, b *node) bool { return a != b && w.cutOff.has(a) == w.cutOff.has(b) }

func (w *world) isQuorum(s set) bool { return s.size() > len(w.nodes)/2 }

func (w *world) those(f func(*node) bool) (s set) {
	for _, n := range w.nodes {
		if f(n) {
			s |= n.bit()
		}
	}
	return s
}

// linked returns the members with which n exchanges raft messages.
func (w *world) linked(n *node) (peers []*node) {
	admits := func(a, b *node) bool {
		a.f.saved, a.f.savedSightings = a.f.edits, a.f.sightings
		_, err := a.f.decide(b.id, b.f.process, true)
		return err == nil
	}
	for _, p := range w.nodes {
		if w.reaches(n, p) && admits(n, p) && admits(p, n) {
			peers = append(peers, p)
		}
	}
	return peers
}

// exchange delivers reports, and lets members rejoin, until no verdict changes.
func (w *world) exchange() {
	edits := func() (sum uint64) {
		for _, n := range w.nodes {
			sum += n.f.edits + n.f.sightings
		}
		return sum
	}
	for round, again := 0, true; again; round++ {
		before := edits()
		for _, from := range w.nodes {
			for _, to := range w.nodes {
				if w.reaches(from, to) {
					from.f.peer(to.id).reached = to.f.process
					to.f.receive(from.f.newReport(to.id))
					to.seen[from.id-1] = from.version
				} else if p := to.f.peers[from.id]; p != nil {
					p.heard = time.Time{}
				}
			}
		}
		w.checkQuorumStands()
		for _, n := range w.nodes {
			w.rejoin(n)
		}
		if again = edits() != before; round == 20 {
			w.violate("the verdicts do not settle")
			return
		}
	}
}

func (w *world) rejoin(n *node) {
	if err := n.f.advanceRejoin(n.members); err != nil {
		w.violate("member %d exits: %v", n.id, err)
	}
	if w.flaw != nil {
		w.flaw(n.f)
	}
	r := n.f.rejoin
	if r == nil {
		return
	}
	leader := w.nodes[r.Leader-1]
	if !leader.leads || leader.term != r.Term || !slices.Contains(w.linked(leader), n) || w.deposes(n, leader) {
		return
	}
	if r.Index > leader.commit {
		w.replicate(leader)
	}
	if r.Index <= leader.commit && w.sendSnapshot(leader, n, r.Index) {
		n.f.Applied.Advance(n.commit)
		_ = n.f.advanceRejoin(n.members) // it cannot fail after the snapshot
	}
}

// elect runs a pre-vote and an election, and lets the winner write. It reports whether the pre-vote passed.
func (w *world) elect(n *node) bool {
	term := n.term + 1
	for _, p := range w.linked(n) {
		term = max(term, p.term+1)
	}
	wins := func(request, response raftpb.MessageType) bool {
		votes, m := n.bit(), message(request, n.id, term)
		m.LogTerm, m.Index = new(n.end().Term), new(n.end().Index)
		for _, p := range w.linked(n) {
			if !p.f.Allows(m) {
				continue
			}
			if request == raftpb.MsgVote {
				p.follow(term)
			}
			if !n.end().Before(p.end()) && n.f.Allows(message(response, p.id, term)) {
				votes |= p.bit()
			}
		}
		return w.isQuorum(votes)
	}
	if n.f.Role() != raftnode.Voter || !wins(raftpb.MsgPreVote, raftpb.MsgPreVoteResp) {
		return false
	}
	n.follow(term)
	if wins(raftpb.MsgVote, raftpb.MsgVoteResp) {
		n.leads, n.match = true, [maxNodes]uint64{}
		n.append(0)
		w.write(n)
	}
	return true
}

func (n *node) append(w write) {
	n.log = append(slices.Clip(n.log), logEntry{n.term, w})
	n.persist(&raftpb.Message{Entries: n.entriesAfter(n.end().Index - 1)})
}

// write reports whether n leads, and so can try one.
func (w *world) write(n *node) bool {
	if !n.leads {
		return false
	}
	w.writes++
	n.append(w.writes)
	w.replicate(n)
	return true
}

// deposes makes a leader step down if a peer responds with a later term.
func (w *world) deposes(p, leader *node) bool {
	if p.term > leader.term && p.f.Allows(message(raftpb.MsgHeartbeat, leader.id, leader.term)) {
		leader.follow(p.term)
	}
	return !leader.leads
}

// replicate sends the leader's log, and commits it if a quorum has it. Followers learn of that in the next round.
func (w *world) replicate(leader *node) {
	for _, p := range w.linked(leader) {
		if w.deposes(p, leader) {
			return
		}
		if p.term <= leader.term && w.sendLog(leader, p) {
			leader.match[p.id-1] = leader.end().Index
		}
	}
	if holders := w.those(func(n *node) bool { return n == leader || leader.match[n.id-1] == leader.end().Index }); w.isQuorum(holders) {
		leader.commit = leader.end().Index
		leader.persist(new(raftpb.Message))
		w.checkCommit(leader)
		if served := holders & w.those(func(n *node) bool { return n.started < 0 }); w.isQuorum(served) {
			w.serving = served
		}
		w.acked = append(slices.Clip(w.acked), leader.log[leader.commit-1].write)
	}
}

// catchUpEntries is how far a follower may be behind the commit index without needing a snapshot.
const catchUpEntries = 4

func (w *world) sendLog(leader, p *node) bool {
	beat := message(raftpb.MsgHeartbeat, leader.id, leader.term)
	if beat.Commit = new(min(leader.commit, leader.match[p.id-1])); !p.f.Allows(beat) {
		return false
	}
	p.follow(leader.term)
	common := min(leader.end().Index, p.end().Index)
	for leader.log[common-1].term != p.log[common-1].term {
		common--
	}
	if common+catchUpEntries < leader.commit {
		if common = leader.commit; !w.sendSnapshot(leader, p, common) {
			return false
		}
	}
	m := message(raftpb.MsgApp, leader.id, leader.term)
	if m.LogTerm, m.Index, m.Entries = new(leader.log[common-1].term), new(common), leader.entriesAfter(common); !p.f.Allows(m) {
		return false
	}
	w.checkOneHistory(leader, p, max(common, p.commit))
	p.log, p.commit = leader.log, min(leader.end().Index, max(p.commit, leader.commit))
	p.persist(m)
	return true
}

func (w *world) sendSnapshot(leader, p *node, index uint64) bool {
	m := snapshot(leader.id, leader.log[index-1].term, index)
	if m.Term = new(leader.term); !p.f.Allows(m) {
		return false
	}
	if p.follow(leader.term); !p.f.state.Blank() {
		w.checkOneHistory(leader, p, p.commit)
	}
	if index > p.commit {
		p.origin, p.log, p.commit = leader.origin, leader.log[:index], index
		p.persist(m)
	}
	return true
}
