package fence

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

const (
	// exchangeInterval bounds the age of what peers know of each other. A rollback by less than that may go unnoticed.
	exchangeInterval = time.Second
	// retryInterval is the pause after a failed attempt. It is that of the raft streams.
	retryInterval = 100 * time.Millisecond
	// maxReportBytes is enough for hundreds of members.
	maxReportBytes = 1 << 20
	// maxPeers bounds the senders that are tracked.
	maxPeers = 128
)

// silenceTimeout is how long a peer may stay silent before it counts as down. A response that comes later still counts.
func (f *Fence) silenceTimeout() time.Duration {
	return max(exchangeInterval, f.options.ElectionTimeout)
}

// heardLately reports whether what was last heard of a peer still describes the present.
func (f *Fence) heardLately(p *peer) bool {
	return time.Since(p.heard) < exchangeInterval+2*f.silenceTimeout()
}

// fresh reports whether a peer has a report that describes the present.
func (f *Fence) fresh(p *peer) bool { return p.report != nil && f.heardLately(p) }

// report is what members send each other.
type report struct {
	lineage.State
	// Number orders the reports of one process.
	Number  uint64              `json:"number"`
	Members []membership.Member `json:"members"`
	Term    uint64              `json:"term"`
	// Leads is set by the leader of Term. Acked then holds the index up to which each follower has acknowledged its log.
	Leads bool              `json:"leads,omitempty"`
	Acked map[uint64]uint64 `json:"acked,omitempty"`
	// Replaced is Fence.replaced. Seen echoes it from the receiver's last report.
	Replaced uint64 `json:"replaced,omitempty"`
	Seen     seen   `json:"seen"`
	// Reached is the receiver's process that last responded at its peer URL.
	Reached uint64 `json:"reached,omitempty"`
	// Disputed means that the sender is in the condition health.Disputed.
	Disputed bool `json:"disputed,omitempty"`
	// Backlogged is Deps.Backlogged.
	Backlogged bool `json:"backlogged,omitempty"`
	// Stalled means that the sender is in the condition health.DiskStalled or health.DiskHung.
	Stalled bool `json:"stalled,omitempty"`
	// Unsynced is the number of committed entries that the sender's WAL lacks.
	Unsynced uint64 `json:"unsynced,omitempty"`
	// Links is Deps.Links.
	Links leadership.Report `json:"links,omitzero"`
	// Rejoin asks the leader for a snapshot.
	Rejoin *request `json:"rejoin,omitempty"`
}

// seen is the value of Fence.replaced in a process.
type seen struct {
	Process  uint64 `json:"process"`
	Replaced uint64 `json:"replaced"`
}

// name returns the sender's name and ID, for messages.
func (r *report) name() string { return describe(r.Members, r.MemberID) }

func describe(members []membership.Member, id uint64) string {
	for _, m := range members {
		if m.ID == id && m.Name != "" {
			return fmt.Sprintf("%s (%x)", m.Name, id)
		}
	}
	return fmt.Sprintf("member %x", id)
}

// reportFor returns this member's report for a peer, encoded. Everything that it says about directories is durable, except for
// how far its peers have written and how often they have restarted.
func (f *Fence) reportFor(ctx context.Context, id uint64) ([]byte, error) {
	r := f.newReport(id)
	if err := f.flush(ctx, false); err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

func (f *Fence) newReport(id uint64) *report {
	r := &report{Members: f.Members(), Disputed: f.Health.Reason(health.Disputed) != nil, Backlogged: f.Backlogged()}
	r.Stalled, r.Links = f.Health.Stalled(), f.Links.Report()
	f.mu.Lock()
	f.reports++
	r.State, r.Number, r.Replaced = f.current().Clone(), f.reports, f.replaced
	if !f.restoring {
		r.Rejoin = f.rejoin
	}
	if p := f.peers[id]; p != nil {
		if r.Reached = p.reached; p.admission != nil {
			r.Seen = p.seen
		}
	}
	f.mu.Unlock()

	// The term is read after the directories: a vote that it does not show yet will be subject to knowsReplaced. The history is read
	// last, so that it covers all that was acknowledged.
	status := f.Node.Status()
	f.mu.Lock()
	r.History, r.Term = f.state.History.Clone(), max(f.term, status.HardState.GetTerm())
	r.Leads = status.RaftState == raft.StateLeader && status.HardState.GetTerm() == f.term && f.may(health.Lead)
	f.mu.Unlock()
	r.Unsynced = r.History.Commit - min(r.History.Commit, f.Node.Synced())
	if r.Leads {
		r.Acked = map[uint64]uint64{id: status.Progress[id].Match}
	}
	return r
}

// incoming is a report that has arrived.
type incoming struct {
	*report
	full  []byte // its encoding
	delta bool   // it came as a delta
}

// readReport reads a full report, or a delta from base.
func (f *Fence) readReport(body io.Reader, base []byte) (incoming, error) {
	data, err := io.ReadAll(io.LimitReader(body, maxReportBytes))
	if err != nil {
		return incoming{}, err
	}
	full, err := expand(base, data)
	if err != nil {
		return incoming{}, err
	}
	r, err := f.decodeReport(full)
	return incoming{r, full, isDelta(data)}, err
}

func (f *Fence) decodeReport(data []byte) (*report, error) {
	r := new(report)
	if err := json.Unmarshal(data, r); err != nil {
		return nil, err
	}
	if err := r.Validate(); err != nil {
		return nil, err
	}
	if r.ClusterID != f.clusterID || r.MemberID == f.id {
		return nil, errors.New("the report is not from a peer of this cluster")
	}
	return r, nil
}

// ServeHTTP receives a report and responds with this member's.
func (f *Fence) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(f.options.RequestTimeout)) // a test's recorder has no deadlines
	last := f.basesOf(request)
	r, err := f.readReport(request.Body, last.request)
	if err == nil {
		_ = control.SetReadDeadline(time.Time{})
	}
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	case !f.IsPeer(r.MemberID):
		http.Error(w, "removed member", http.StatusGone)
		return
	}
	if err := f.checkSender(request.Context(), r.report); err != nil {
		code := http.StatusServiceUnavailable
		if errors.Is(err, errOtherAlive) {
			code = http.StatusConflict
		}
		http.Error(w, err.Error(), code)
		return
	}
	f.receive(r.report)
	body, err := f.reportFor(request.Context(), r.MemberID)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	f.mu.Lock()
	if p := f.peers[r.MemberID]; p != nil {
		p.bases = bases{r.full, body}
	}
	f.mu.Unlock()
	if r.delta {
		body = shrink(last.response, body)
	} else {
		w.Header().Set(deltaHeader, "true")
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header()["Date"] = nil // it is longer than a delta
	_, _ = w.Write(body)
}

// basesOf returns the bases of the member that a request names as its sender, if there are any.
func (f *Fence) basesOf(request *http.Request) bases {
	id, err := membership.ParseID(request.Header.Get("X-Server-From"))
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.peers[id]; err == nil && p != nil {
		return p.bases
	}
	return bases{}
}

// checkSender rejects a process that was started a second time, or on a copy of the directory: the member's own peer URL leads to
// another one. A member whose URL leads nowhere is accepted, as in etcd.
func (f *Fence) checkSender(ctx context.Context, r *report) error {
	f.mu.Lock()
	p, full := f.peers[r.MemberID], len(f.peers) >= maxPeers
	known := p != nil && p.report != nil && p.report.Directory.Process() == r.Directory.Process()
	connected := p != nil && p.admission != nil && !p.unreachable && f.heardLately(p)
	f.mu.Unlock()
	switch {
	case p == nil && full:
		return errors.New("too many members")
	case known:
		return nil
	}
	urls := peerURLs(f.Members(), r.MemberID)
	for _, url := range urls {
		ctx, cancel := context.WithTimeout(ctx, f.silenceTimeout()/time.Duration(len(urls))) // one that hangs must not hide the next
		roster, err := f.Peers.Members(ctx, url)
		cancel()
		if err != nil || roster.ClusterID != f.clusterID {
			continue
		}
		if member, process := parseProcess(roster.Process); process == 0 || member == r.MemberID && process != r.Directory.Process() {
			rareSecondProcess.Reach()
			return fmt.Errorf("%w at %s", errOtherAlive, url)
		}
		return nil
	}
	if connected {
		return errors.New("the previous process of this member may still be running")
	}
	return nil
}

func peerURLs(members []membership.Member, id uint64) []string {
	if i := slices.IndexFunc(members, func(m membership.Member) bool { return m.ID == id }); i >= 0 {
		return members[i].PeerURLs
	}
	return nil
}

// post sends an encoded report, returns the response and updates last. If a delta fails for any reason, post sends the full report, so
// no verdict rests on how a peer or a proxy treats deltas.
func (f *Fence) post(ctx context.Context, url string, full []byte, last *bases) (*report, error) {
	base := *last
	*last = bases{}
	send := func(body []byte) (*report, error) {
		response, err := f.Peers.Open(ctx, peerhttp.Request{Method: http.MethodPost, URL: url, Path: peerhttp.LineagePath, Body: body})
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		r, err := f.readReport(response.Body, base.response)
		if err == nil && (isDelta(body) || response.Header.Get(deltaHeader) != "") {
			*last = bases{full, r.full}
		}
		return r.report, err
	}
	if body := shrink(base.request, full); isDelta(body) {
		if r, err := send(body); err == nil {
			return r, nil
		}
	}
	return send(full)
}

// exchange sends a report to one URL of a peer, and judges by the response.
func (f *Fence) exchange(ctx context.Context, id uint64, url string, last *bases) error {
	ctx, cancel := base.AfterLookup(ctx, f.options.RequestTimeout)
	defer cancel()
	body, err := f.reportFor(ctx, id)
	if err != nil {
		return err
	}
	r, err := f.post(ctx, url, body, last)
	if other, ok := errors.AsType[*peerhttp.Unsupported](err); ok && other.ClusterID == f.clusterID {
		f.receiveRoster(id, other.Roster)
		return nil
	}
	if peerhttp.Code(err) == http.StatusConflict && strings.HasPrefix(err.Error(), errOtherAlive.Error()) {
		f.OnFatal(fmt.Errorf("member %x has already been bootstrapped, and %w; "+
			"stop that process first, or give this one its own --name and peer URLs and add it with `quoinctl member add`", f.id, err))
	}
	if err != nil {
		return err
	}
	if r.MemberID != id {
		return fmt.Errorf("%s responds at %s", r.name(), url)
	}
	f.receive(r)
	f.mu.Lock()
	f.peer(id).reached = r.Directory.Process()
	f.mu.Unlock()
	return f.flush(ctx, false)
}
