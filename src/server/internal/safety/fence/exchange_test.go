package fence

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// hosts maps the host of a peer URL to its server. Other hosts refuse connections.
type hosts map[string]http.Handler

// network carries one member's requests in memory.
type network struct {
	hosts hosts
	begun time.Time

	mu         sync.Mutex // guards the fields below
	reports    []string   // the host and the time of each
	openBodies int
}

// connect makes the member one of three, and gives it a network.
func (m *member) connect(h hosts) *network {
	n := &network{hosts: h, begun: time.Now()}
	m.Peers = peerhttp.Client{HTTP: &http.Client{Transport: n}, From: m.id}
	m.Members = func() []membership.Member { return three }
	return n
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == peerhttp.LineagePath {
		n.mu.Lock()
		n.reports = append(n.reports, fmt.Sprint(r.URL.Host, "@", time.Since(n.begun)))
		n.mu.Unlock()
	}
	server, w := n.hosts[r.URL.Host], httptest.NewRecorder()
	if server == nil {
		return nil, syscall.ECONNREFUSED
	}
	if server.ServeHTTP(w, r); r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	response := w.Result()
	response.Body = responseBody{response.Body, n}
	n.addOpenBodies(1)
	return response, nil
}

func (n *network) addOpenBodies(delta int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.openBodies += delta
}

// sent returns the reports since the last call.
func (n *network) sent() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	reports := strings.Join(n.reports, " ")
	n.reports = nil
	return reports
}

type responseBody struct {
	io.Reader
	network *network
}

func (b responseBody) Close() error {
	b.network.addOpenBodies(-1)
	return nil
}

// roster is a member that serves only its member list: etcd, or a quoin process behind a proxy.
func roster(clusterID, process string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/members" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set(membership.ClusterIDHeader, clusterID)
		w.Header().Set(membership.ProcessHeader, process)
		_, _ = io.WriteString(w, "[]")
	}
}

var hanging = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })

func rejecting(code int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, code) }
}

// recorder also records the read deadlines, as the time that each leaves.
type recorder struct {
	*httptest.ResponseRecorder
	deadlines []time.Duration
}

func (r *recorder) SetReadDeadline(deadline time.Time) error {
	r.deadlines = append(r.deadlines, max(0, time.Until(deadline)))
	return nil
}

func (m *member) serve(body io.Reader) *recorder {
	response := &recorder{ResponseRecorder: httptest.NewRecorder()}
	m.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/", body))
	return response
}

func (m *member) encodedReport(t *testing.T, to *member) io.Reader {
	t.Helper()
	body, err := m.reportFor(t.Context(), to.id)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return bytes.NewReader(body)
}

func TestReportDescribesItsSender(t *testing.T) {
	w := NewWithT(t)
	m, other := start(t, 1, nil, 1, 2, 2), start(t, 2, nil, 1, 2, 2)
	w.Expect(m.newReport(2)).To(Equal(&report{State: m.State(), Number: 1, Members: five, Term: 2}))

	other.replaced = 4
	other.tell(t, m)
	m.leads(2, 3, other)
	m.Health.Set(health.Disputed, io.EOF)
	m.Health.Set(health.DiskHung, io.EOF)
	m.synced, m.replaced, m.rejoin, m.peers[2].reached = 1, 5, &request{ID: 6}, 7
	want := &report{
		State: m.State(), Number: 2, Members: five, Term: 2, Leads: true, Acked: map[uint64]uint64{2: 3}, Replaced: 5,
		Seen: seen{other.process, 4}, Reached: 7, Disputed: true, Stalled: true, Unsynced: 2, Rejoin: m.rejoin,
	}
	w.Expect(m.newReport(2)).To(Equal(want))

	m.restoring, want.Rejoin = true, nil
	m.peers[2].dismiss()
	want.Seen = seen{}
	m.leads(3, 3, other) // in a term that is not in the WAL yet
	want.Number, want.Term, want.Leads, want.Acked = 3, 3, false, nil
	w.Expect(m.newReport(2)).To(Equal(want))
}

func TestReportCoversEntriesThatArriveWhileItIsMade(t *testing.T) {
	m := start(t, 1, nil, 1, 2)
	m.Node = appendingNode{m}
	NewWithT(t).Expect(m.newReport(2).History.Last()).To(BeEquivalentTo(3))
}

// appendingNode receives an entry just before it returns its status.
type appendingNode struct{ *member }

func (n appendingNode) Status() raft.Status {
	n.Appending(&raftpb.Message{Entries: entries(3, 2)})
	return n.status
}

func TestReportIsAnsweredWithAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
		response := m.serve(other.encodedReport(t, m))
		w.Expect(response.Code).To(Equal(http.StatusOK))
		w.Expect(response.Header()).To(Equal(http.Header{"Content-Type": {"application/json"}, "Date": nil, deltaHeader: {"true"}}))
		w.Expect(response.deadlines).To(Equal([]time.Duration{time.Minute, 0}), "the deadline must end with the body")
		var r report
		w.Expect(json.Unmarshal(response.Body.Bytes(), &r)).To(Succeed())
		w.Expect(r.Peers[2].Process()).To(Equal(other.process))
	})
}

func TestRejectedReportGetsItsReason(t *testing.T) {
	for text, c := range map[string]struct {
		prepare func(m *member, body io.Reader) io.Reader
		code    int
	}{
		"connection reset": {func(_ *member, body io.Reader) io.Reader {
			return io.MultiReader(body, iotest.ErrReader(syscall.ECONNRESET))
		}, http.StatusBadRequest},
		errDelta.Error():   {func(*member, io.Reader) io.Reader { return strings.NewReader("[1]") }, http.StatusBadRequest},
		"unexpected end":   {func(*member, io.Reader) io.Reader { return strings.NewReader("{") }, http.StatusBadRequest},
		"removed member":   {func(m *member, body io.Reader) io.Reader { m.IsPeer = isNoPeer; return body }, http.StatusGone},
		"too many members": {func(m *member, body io.Reader) io.Reader { m.track(maxPeers); return body }, http.StatusServiceUnavailable},
		"save the identity": {func(m *member, body io.Reader) io.Reader {
			m.fatalErrors()
			m.SetServed()
			m.faults.Add(vfstest.Rule{Op: vfstest.OpWrite, Err: syscall.EIO})
			return body
		}, http.StatusServiceUnavailable},
	} {
		inBubble(t, text, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, 1, 2)
			response := m.serve(c.prepare(m, start(t, 2, nil, 1, 2).encodedReport(t, m)))
			w.Expect(response.Body.String()).To(ContainSubstring(text))
			w.Expect(response.Code).To(Equal(c.code))
			if c.code == http.StatusBadRequest {
				w.Expect(response.deadlines).To(Equal([]time.Duration{time.Minute}), "the server still has to drain the body")
			}
		})
	}
}

func isNoPeer(uint64) bool { return false }

// track adds peers that the tests do not otherwise use.
func (m *member) track(peers int) {
	for i := range peers {
		m.peer(uint64(100 + i))
	}
}

func TestSecondProcessOfAMemberIsRejected(t *testing.T) {
	const sender = "2/b"
	connected := func(m *member) { *m.peer(2) = peer{admission: newAdmission(1, 0), heard: time.Now()} }
	for name, c := range map[string]struct {
		hosts   hosts
		prepare func(*member)
		code    int
	}{
		"its URLs lead nowhere":           {code: http.StatusOK},
		"the last free slot":              {prepare: func(m *member) { m.track(maxPeers - 1) }, code: http.StatusOK},
		"its first URL leads to it":       {hosts{"a": roster("9", sender), "b": roster("9", "2/a")}, connected, http.StatusOK},
		"its URL leads to another one":    {hosts: hosts{"a": roster("9", "2/a")}, code: http.StatusConflict},
		"its URL leads to etcd":           {hosts: hosts{"a": roster("9", "")}, code: http.StatusConflict},
		"its URL leads to another member": {hosts: hosts{"a": roster("9", "3/a")}, code: http.StatusOK},
		"its URL is in another cluster":   {hosts: hosts{"a": roster("8", "2/a")}, code: http.StatusOK},
		"the first URL hangs":             {hosts: hosts{"a": hanging, "b": roster("9", "2/a")}, code: http.StatusConflict},
		"the previous one is connected":   {prepare: connected, code: http.StatusServiceUnavailable},
		"it has reported before": {hosts{"a": roster("9", "2/a")}, func(m *member) {
			m.peer(2).report = &report{State: lineage.State{Directory: lineage.Directory{Runs: []lineage.Run{{ID: 0xb}}}}}
		}, http.StatusOK},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
			other.state.Directory.Runs[0].ID = 0xb
			m.connect(c.hosts)
			m.Members = func() []membership.Member { return twoURLs }
			if c.prepare != nil {
				c.prepare(m)
			}
			response := m.serve(other.encodedReport(t, m))
			w.Expect(response.Code).To(Equal(c.code), response.Body.String())
			_, received := m.Committed(2)
			w.Expect(received).To(Equal(c.code == http.StatusOK))
		})
	}
}

var twoURLs = []membership.Member{three[0], {ID: 2, PeerURLs: []string{"http://a", "http://b"}}}

func TestExchangeActsOnTheResponse(t *testing.T) {
	inBubble(t, "a report", func(t *testing.T, w *WithT) {
		m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
		other.state.Peers[1] = lineage.NewDirectory(0)
		n := m.connect(hosts{"2": other})
		w.Expect(m.exchange(t.Context(), 2, "http://2", new(bases))).To(Succeed())
		w.Expect(m.newReport(2).Reached).To(Equal(other.process))
		w.Expect(m.stored(t).Rejoining).To(BeTrue(), "the verdict must be saved")
		w.Expect(n.openBodies).To(BeZero())
	})
	inBubble(t, "a member list", func(t *testing.T, w *WithT) {
		m := start(t, 1, nil, 1, 2)
		m.connect(hosts{"2": roster("9", "")})
		w.Expect(m.exchange(t.Context(), 2, "http://2", new(bases))).To(Succeed())
		w.Expect(m.CheckPeers(3)).To(MatchError(ContainSubstring("runs etcd")))
	})
	inBubble(t, "none is sent before it is durable", func(t *testing.T, w *WithT) {
		m := start(t, 1, nil, 1, 2)
		n := m.connect(nil)
		m.SetServed()
		m.Close()
		w.Expect(m.exchange(t.Context(), 2, "http://2", new(bases))).To(MatchError(errs.ErrStopped))
		w.Expect(n.sent()).To(BeEmpty())
	})
}

func TestFailedExchangeProvesNothing(t *testing.T) {
	for text, c := range map[string]struct {
		server http.Handler
		fatal  bool
	}{
		"connection refused": {},
		"deadline exceeded":  {server: hanging},
		"member 3 responds at http://2": {server: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, `{"member":3,"cluster":9,"directory":{"runs":[{"id":1}]}}`)
		})},
		"it runs etcd":          {server: roster("8", "")}, // in another cluster
		"a conflict in a proxy": {server: rejecting(http.StatusConflict, "a conflict in a proxy")},
		errOtherAlive.Error():   {server: rejecting(http.StatusConflict, errOtherAlive.Error()), fatal: true},
	} {
		inBubble(t, text, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, 1, 2)
			m.connect(hosts{"2": c.server})
			fatal := m.fatalErrors()
			w.Expect(m.exchange(t.Context(), 2, "http://2", new(bases))).To(MatchError(ContainSubstring(text)))
			w.Expect(m.peers).To(BeEmpty())
			if c.fatal {
				w.Expect(fatal).To(Receive(MatchError(HavePrefix("member 1 has already been bootstrapped, and another process"))))
			}
			w.Expect(fatal).To(BeEmpty())
		})
	}
}
