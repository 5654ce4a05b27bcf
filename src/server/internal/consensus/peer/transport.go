package peer

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"
)

// Transport is one member's end of the network between members. New starts it, Stop ends it; all methods may be called
// from many goroutines.
type Transport struct {
	identity
	cfg      Config
	log      *zap.Logger
	observer Observer
	client   *client

	ctx    context.Context // ends with Stop
	cancel context.CancelFunc
	work   sync.WaitGroup

	sending   chan struct{} // one token per snapshot being sent
	receiving chan struct{} // one token per snapshot being received

	probePause atomic.Int64 // see ProbeEvery

	// directory is read by Send without a lock; it is replaced as a whole, never changed.
	directory atomic.Pointer[directory]
	// mu guards directory updates and removalReportedBy, and orders goroutine starts against Stop. No lock is taken under it.
	mu                sync.Mutex
	stopped           bool
	removalReportedBy map[uint64]bool // the members that have reported the local member's removal
}

// directory holds the members that the transport knows. No ID is in both maps.
type directory struct {
	peers   map[uint64]*peer
	remotes map[uint64]*remote
}

func (d *directory) clone() *directory {
	return &directory{peers: maps.Clone(d.peers), remotes: maps.Clone(d.remotes)}
}

// New starts a transport with no peers. It panics if c.Version or c.MinVersion does not parse.
func New(c Config) *Transport {
	c = c.withDefaults()
	ctx, cancel := context.WithCancel(context.Background())
	t := &Transport{
		identity: newIdentity(c),
		cfg:      c,
		log:      c.Logger.With(zap.String("local-member-id", formatID(c.LocalID))),
		observer: c.Observer,
		ctx:      ctx, cancel: cancel,
		sending: make(chan struct{}, maxSnapshots), removalReportedBy: map[uint64]bool{},
		receiving: make(chan struct{}, maxSnapshotsReceived),
	}
	t.client = newClient(&t.identity, c)
	t.directory.Store(&directory{peers: map[uint64]*peer{}, remotes: map[uint64]*remote{}})
	return t
}

// spawn runs f in a goroutine that Stop waits for; after Stop it does nothing and returns false.
func (t *Transport) spawn(f func()) bool {
	if !t.enter() {
		return false
	}
	go func() {
		defer t.work.Done()
		f()
	}()
	return true
}

// enter makes Stop wait for the calling goroutine until it calls t.work.Done; false after Stop.
func (t *Transport) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return false
	}
	t.work.Add(1)
	return true
}

// Stop stops all traffic, closes the streams and waits for every goroutine of the transport. That includes those in Raft.Process,
// whose context it cancels. It must not be called from a method of Raft or from OnRemoved.
func (t *Transport) Stop() {
	t.mu.Lock()
	t.stopped = true
	t.mu.Unlock()
	t.cancel()
	t.work.Wait()
	t.client.closeIdle()
}

// Send hands messages to the members they are for and returns without waiting. Messages and their entries belong to the
// transport from then on and must not be changed. Messages to unknown members and to 0 are ignored; a snapshot is
// refused and reported as failed, since it needs its database: use SendSnapshot.
func (t *Transport) Send(msgs []*raftpb.Message) {
	d := t.directory.Load()
	for i, m := range msgs {
		if supersededByLater(m, msgs[i+1:]) {
			continue
		}
		to := m.GetTo()
		if m.GetType() == raftpb.MsgSnap {
			t.log.Error("dropped a snapshot message that has no database", zap.String("remote-peer-id", formatID(to)))
			t.cfg.Raft.ReportSnapshot(to, false)
		} else if p := d.peers[to]; p != nil {
			p.send(m)
		} else if r := d.remotes[to]; r != nil {
			r.send(m)
		} else if to != 0 {
			t.log.Debug("ignored a message to an unknown member", zap.String("remote-peer-id", formatID(to)))
		}
	}
}

// notSent reports m as unsent if it is a proposal. Raft retransmits all other messages itself.
func (t *Transport) notSent(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgProp {
		t.cfg.Raft.ReportUnsent(m)
	}
}

// supersededByLater says that m acknowledges no more than a later message of its batch does. Only plain acknowledgements
// of one term are compared: a rejection carries a hint that the leader needs.
func supersededByLater(m *raftpb.Message, later []*raftpb.Message) bool {
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() {
		return false
	}
	for _, n := range later {
		if n.GetType() == raftpb.MsgAppResp && !n.GetReject() && n.GetTo() == m.GetTo() &&
			n.GetTerm() == m.GetTerm() && n.GetIndex() >= m.GetIndex() {
			return true
		}
	}
	return false
}

// ActiveSince returns the time since which member id has had a stream up and none has broken. It returns zero if no stream is up.
func (t *Transport) ActiveSince(id uint64) time.Time {
	if p := t.directory.Load().peers[id]; p != nil {
		return p.status.activeSince()
	}
	return time.Time{}
}

// LastFailure returns since when no stream from member id has been up, and why. err is nil while a stream is up, and until the first
// attempt has failed.
func (t *Transport) LastFailure(id uint64) (downSince time.Time, err error) {
	if p := t.directory.Load().peers[id]; p != nil {
		return p.status.lastFailure()
	}
	return time.Time{}, nil
}

// Software returns the Server header of member id's last stream response, which is empty for etcd. known is false until the first
// such response.
func (t *Transport) Software(id uint64) (software string, known bool) {
	if p := t.directory.Load().peers[id]; p != nil {
		software, _, known = p.status.peerSoftware()
	}
	return software, known
}

// EtcdVersion is like Software, but returns the version of an etcd member, and "" for any other.
func (t *Transport) EtcdVersion(id uint64) (version string, known bool) {
	p := t.directory.Load().peers[id]
	if p == nil {
		return "", false
	}
	software, version, known := p.status.peerSoftware()
	if software != "" {
		return "", known
	}
	return version, known
}

// EtcdVersions returns the versions of the peers whose last stream response came from etcd.
func (t *Transport) EtcdVersions() (versions []string) {
	for _, p := range t.directory.Load().peers {
		if software, version, known := p.status.peerSoftware(); known && software == "" {
			versions = append(versions, version)
		}
	}
	return versions
}

// memberRemoved calls OnRemoved, once for each member that reports the local member's removal.
func (t *Transport) memberRemoved(by uint64) {
	t.mu.Lock()
	again := t.removalReportedBy[by]
	t.removalReportedBy[by] = true
	t.mu.Unlock()
	if again {
		return
	}
	t.log.Warn("a peer reports that this member was removed from the cluster; checking with the quorum",
		zap.String("remote-peer-id", formatID(by)))
	if t.cfg.OnRemoved != nil {
		t.cfg.OnRemoved(by)
	}
}

// Handler serves the requests of other members. It covers /raft and what is below; it sets the deadlines of its
// connections itself, so the server needs only limits for headers and idle connections.
func (t *Transport) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(pathRaft, t.posted(t.servePost))
	mux.HandleFunc(pathStream+"/", requireMethod(http.MethodGet, t.serveStream))
	mux.HandleFunc(pathSnapshot, t.posted(t.serveSnapshot))
	mux.HandleFunc(pathProbing, serveProbing)
	return mux
}
