package repair

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

const (
	clusterID, helperID, damagedID = 7, 1, 2
	// The helper has applied the log up to this position. The damaged member's WAL starts before it.
	lastTerm, lastIndex, walStart = 2, 20, 10
)

// helper is a healthy member that serves repairs.
type helper struct {
	*Server
	state                  lineage.State
	term                   uint64
	position               *raftpb.SnapshotMetadata
	database               []byte
	removed                bool
	unfit, noQuorum, peers error
	unreadable             error
}

func stateOf(member, commit uint64) lineage.State {
	return lineage.State{
		MemberID: member, ClusterID: clusterID, Directory: lineage.NewDirectory(0),
		History: lineage.History{Spans: []lineage.Span{{Term: lastTerm, First: 4, Last: commit}}, Commit: commit},
	}
}

func damagedRequest() request {
	return request{State: stateOf(damagedID, walStart), Index: walStart, Term: lastTerm}
}

func newHelper() *helper {
	h := &helper{state: stateOf(helperID, lastIndex), term: lastTerm, database: []byte("database")}
	h.position = &raftpb.SnapshotMetadata{
		Index: new(uint64(lastIndex)), Term: new(uint64(lastTerm)), ConfState: &raftpb.ConfState{Voters: []uint64{helperID, damagedID}},
	}
	h.Server = &Server{
		Logger: zap.NewNop(), Running: context.Background(), Timeout: time.Minute, Applied: new(base.AppliedIndex), Reads: h, Node: h, Fence: h,
		Members: func() []membership.Member { return []membership.Member{{ID: helperID}, {ID: damagedID}} },
		IsPeer:  func(uint64) bool { return !h.removed },
		Unfit:   func() error { return h.unfit },
		Size:    func() int64 { return int64(len(h.database)) },
		Open: func() (*raftpb.Snapshot, io.ReadCloser, int64, error) {
			return &raftpb.Snapshot{Metadata: h.position}, io.NopCloser(bytes.NewReader(h.database)), h.Size(), h.unreadable
		},
	}
	h.Applied.Advance(lastIndex)
	return h
}

func (h *helper) State() lineage.State       { return h.state }
func (h *helper) CheckPeers(uint64) error    { return h.peers }
func (h *helper) Wait(context.Context) error { return h.noQuorum }

func (h *helper) Status() (s raft.Status) {
	s.HardState = &raftpb.HardState{Term: &h.term}
	return s
}

func (h *helper) serve(t *testing.T, w http.ResponseWriter, path string, r request) {
	body, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, bytes.NewReader(body)))
}

func (h *helper) post(t *testing.T, path string, r request) *http.Response {
	recorder := httptest.NewRecorder()
	h.serve(t, recorder, path, r)
	return recorder.Result()
}

// The status tells the damaged member whether to wait (503, 425) or to give up (409, 410).
func TestDatabaseGoesOnlyToAMemberOfTheSameHistory(t *testing.T) {
	failure := errors.New("failure")
	for _, c := range []struct {
		name   string
		change func(*helper, *request)
		status int
	}{
		{"an ordinary request", func(*helper, *request) {}, 200},
		{"the same index", func(_ *helper, r *request) { r.Index = lastIndex }, 200},
		{"an unknown term", func(_ *helper, r *request) { r.Term = 0 }, 200},
		{"no quorum, which only a rejoin needs", func(h *helper, _ *request) { h.noQuorum = failure }, 200},
		{"a rejoin", func(_ *helper, r *request) { r.Rejoins, r.Index = true, lastIndex }, 200},
		{"a rolled-back helper as the last resort", func(h *helper, r *request) { h.state.Rejoining, r.Stuck = true, true }, 200},
		{"no last copy", func(h *helper, r *request) { h.noQuorum, r.Rejoining, r.Witnessed = failure, true, lastIndex }, 200},
		{"a quorum that continues without that copy", func(_ *helper, r *request) { r.Rejoining, r.Witnessed = true, 1<<40 }, 200},

		{"an invalid request", func(_ *helper, r *request) { r.MemberID = 0 }, 400},
		{"no cluster ID", func(_ *helper, r *request) { r.ClusterID, r.Rejoins = 0, true }, 400},
		{"another cluster", func(_ *helper, r *request) { r.ClusterID++ }, 409},
		{"another history", func(_ *helper, r *request) { r.History.Spans[0].Term++ }, 409},
		{"another entry", func(_ *helper, r *request) { r.Term++ }, 409},
		{"a removed member", func(h *helper, _ *request) { h.removed = true }, 410},
		{"a helper that is behind", func(_ *helper, r *request) { r.Index = lastIndex + 1 }, 425},
		{"a rejoin that would lose a commit", func(_ *helper, r *request) { r.State, r.Rejoins = stateOf(damagedID, lastIndex+1), true }, 409},
		{"a rejoin that the peers forbid", func(h *helper, r *request) { h.peers, r.Rejoins = failure, true }, 409},

		{"a rejoin without a quorum", func(h *helper, r *request) { h.noQuorum, r.Rejoins = failure, true }, 503},
		{"a last copy", func(h *helper, r *request) { h.noQuorum, r.Rejoining, r.Witnessed = failure, true, lastIndex+1 }, 503},
		{"an unknown member", func(_ *helper, r *request) { r.MemberID = 9 }, 503},
		{"the helper itself", func(_ *helper, r *request) { r.MemberID = helperID }, 503},
		{"an unfit helper", func(h *helper, _ *request) { h.unfit = failure }, 503},
		{"a rolled-back helper", func(h *helper, _ *request) { h.state.Rejoining = true }, 503},
		{"an empty helper", func(h *helper, _ *request) { h.state.History = lineage.History{} }, 503},
		{"an unreadable database", func(h *helper, _ *request) { h.unreadable = failure }, 503},
		{"a database from before the first leader", func(h *helper, _ *request) { *h.position.Term = membership.BootstrapTerm }, 503},
		{"a helper that has stopped", func(h *helper, _ *request) { h.term = 0 }, 503},
		{"the last free transfer", func(h *helper, _ *request) { h.transfers.Store(maxTransfers - 1) }, 200},
		{"too many transfers", func(h *helper, _ *request) { h.transfers.Store(maxTransfers) }, 503},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, h, r := NewWithT(t), newHelper(), damagedRequest()
			c.change(h, &r)
			transfers := h.transfers.Load()
			response := h.post(t, databasePath, r)
			body, _ := io.ReadAll(response.Body)
			g.Expect(response.StatusCode).To(Equal(c.status), "%s", body)
			g.Expect(bytes.HasSuffix(body, h.database)).To(Equal(c.status == 200))
			g.Expect(h.transfers.Load()).To(Equal(transfers))
		})
	}
}

func TestTransferEndsWhenItsSourceFallsIntoDoubt(t *testing.T) {
	g, h := NewWithT(t), newHelper()
	h.database = make([]byte, 3*chunkBytes)
	checks := 0
	h.Unfit = func() error {
		if checks++; checks > 2 { // the request and the first chunk pass
			return errors.New("outvoted")
		}
		return nil
	}
	body := h.post(t, databasePath, damagedRequest()).Body
	g.Expect(readHeader(body)).To(HaveField("Bytes", h.Size()))
	g.Expect(io.Copy(io.Discard, body)).To(BeEquivalentTo(chunkBytes))
}

// connection records what a handler does with its connection. Use it in a bubble.
type connection struct {
	*httptest.ResponseRecorder
	// onWrite and onDeadline, if set, are called with the number of the write, and with a new write deadline.
	onWrite    func(n int) error
	onDeadline func(time.Time)

	mu     sync.Mutex // guards calls
	calls  []string
	writes int
}

func (c *connection) record(call string, deadline time.Time) {
	if deadline.After(time.Now()) {
		call += fmt.Sprint(" within ", time.Until(deadline))
	} else if !deadline.IsZero() {
		call += " expired"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
}

func (c *connection) SetReadDeadline(deadline time.Time) error {
	c.record("read", deadline)
	return nil
}

func (c *connection) SetWriteDeadline(deadline time.Time) error {
	if c.onDeadline != nil {
		c.onDeadline(deadline)
	}
	c.record("write", deadline)
	return nil
}

func (c *connection) Write(p []byte) (int, error) {
	c.record("data", time.Time{})
	if c.writes++; c.onWrite != nil {
		if err := c.onWrite(c.writes); err != nil {
			return 0, err
		}
	}
	return c.ResponseRecorder.Write(p)
}

func TestEachStepOfATransferHasADeadlineAndAFailureEndsIt(t *testing.T) {
	const write = "write within 2m0s"
	all := []string{"read within 2m0s", "read", write, "data", write, "data", write, "data"} // the header and two chunks
	for failing := 1; failing <= 4; failing++ {
		synctest.Test(t, func(t *testing.T) {
			g, h := NewWithT(t), newHelper()
			core, logs := observer.New(zap.InfoLevel)
			h.Logger, h.database = zap.New(core), make([]byte, 2*chunkBytes)
			c := &connection{ResponseRecorder: httptest.NewRecorder(), onWrite: func(n int) error {
				if n == failing {
					return syscall.EPIPE
				}
				return nil
			}}
			h.serve(t, c, databasePath, damagedRequest())
			g.Expect(c.calls).To(Equal(all[:min(2+2*failing, len(all))]))
			g.Expect(c.Header()).To(Equal(http.Header{"Content-Type": {"application/octet-stream"}, "Connection": {"close"}}))
			g.Expect(logs.FilterMessageSnippet("sending the database").Len()).To(Equal(1))
			g.Expect(logs.FilterMessageSnippet("failed to send").Len() == 1).To(Equal(failing <= 3))
		})
	}
}

func TestStopInterruptsABlockedTransferBeforeTheHandlerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, expired := newHelper(), make(chan struct{})
		running, stop := context.WithCancel(t.Context())
		defer stop()
		h.Running = running
		c := &connection{ResponseRecorder: httptest.NewRecorder()}
		c.onWrite = func(int) error {
			stop()
			<-expired
			return os.ErrDeadlineExceeded
		}
		c.onDeadline = func(deadline time.Time) {
			if deadline.Before(time.Now()) {
				close(expired)
				time.Sleep(time.Second) // the connection is still in use
			}
		}
		h.serve(t, c, databasePath, damagedRequest())
		NewWithT(t).Expect(c.calls).To(ContainElement("write expired"))
	})
}

func TestOfferDescribesTheHelper(t *testing.T) {
	g, h := NewWithT(t), newHelper()
	response := h.post(t, offerPath, damagedRequest())
	var got offer
	g.Expect(json.NewDecoder(response.Body).Decode(&got)).To(Succeed())
	g.Expect(got).To(Equal(offer{ClusterID: clusterID, Members: h.Members(), Applied: lastIndex, Bytes: h.Size()}))
	g.Expect(response.Header.Get("Content-Type")).To(Equal("application/json"))
	g.Expect(h.post(t, PathPrefix+"other", damagedRequest()).StatusCode).To(Equal(http.StatusNotFound))
}

func TestRequestThatCannotBeReadIsRejectedWithTheCause(t *testing.T) {
	g, recorder := NewWithT(t), httptest.NewRecorder()
	newHelper().ServeHTTP(recorder, httptest.NewRequest(http.MethodPost, offerPath, iotest.ErrReader(os.ErrDeadlineExceeded)))
	g.Expect(recorder.Code).To(Equal(http.StatusBadRequest))
	g.Expect(recorder.Body.String()).To(ContainSubstring(os.ErrDeadlineExceeded.Error()))
}
