package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// maxTransfers bounds the databases that a member sends at once. Each may need as much disk space as the database.
const maxTransfers = 2

// Server helps peers to repair themselves. The exported fields are its dependencies.
type Server struct {
	Logger *zap.Logger
	// Running ends transfers when it is canceled.
	Running context.Context
	// Timeout is the request timeout.
	Timeout time.Duration
	Applied *base.AppliedIndex
	Reads   readindex.Waiter
	Node    interface{ Status() raft.Status }
	Fence   interface {
		State() lineage.State
		CheckPeers(rejoiner uint64) error
	}
	// Members returns the current members. IsPeer reports whether a member, listed or not, may talk to this one.
	Members func() []membership.Member
	IsPeer  func(id uint64) bool
	// Unfit returns why this member's data must not be copied, or nil.
	Unfit func() error
	// Size estimates the size of the database. Open returns it with its position; reading it fails at a damaged page.
	Size func() int64
	Open func() (position *raftpb.Snapshot, db io.ReadCloser, size int64, err error)

	transfers atomic.Int32
}

func reject(code int, format string, a ...any) error {
	return &peerhttp.Rejection{Code: code, Text: fmt.Sprintf(format, a...)}
}

// ServeHTTP serves the paths below PathPrefix.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	serve := map[string]func(http.ResponseWriter, *request) error{offerPath: s.serveOffer, databasePath: s.serveDatabase}[r.URL.Path]
	if serve == nil {
		http.NotFound(w, r)
		return
	}
	asked, err := s.readRequest(w, r)
	if err == nil {
		err = s.admit(r.Context(), asked)
	}
	if err == nil {
		err = serve(w, asked)
	}
	if err != nil {
		http.Error(w, err.Error(), cmp.Or(peerhttp.Code(err), http.StatusServiceUnavailable))
	}
}

func (s *Server) readRequest(w http.ResponseWriter, r *http.Request) (*request, error) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(stallTimeout(s.Timeout))) // a test's recorder has no deadlines
	asked := new(request)
	body, err := io.ReadAll(io.LimitReader(r.Body, maxMessageBytes))
	if err == nil {
		_ = control.SetReadDeadline(time.Time{})
		err = errors.Join(json.Unmarshal(body, asked), asked.Validate())
	}
	if err != nil {
		return nil, reject(http.StatusBadRequest, "%v", err)
	}
	return asked, nil
}

// admit returns nil if this member has what the requester needs, and is sure of it.
func (s *Server) admit(ctx context.Context, r *request) error {
	own := s.Fence.State()
	listed := slices.Contains(membership.IDs(s.Members()), r.MemberID)
	if r.ClusterID != own.ClusterID && (r.ClusterID != 0 || !r.Rejoins) {
		return reject(http.StatusConflict, "it belongs to another cluster, %s", membership.FormatID(own.ClusterID))
	}
	if err := s.Unfit(); err != nil {
		return err
	}
	if own.Rejoining && (r.Rejoins || !r.Stuck) || !own.History.Elected() {
		return errors.New("it has no data from a leader yet")
	}
	if err := lineage.Diverged(&r.State, &own); err != nil {
		return reject(http.StatusConflict, "%v", err)
	}
	switch {
	case r.Term != 0 && own.History.Contradicts(r.Term, r.Index):
		return reject(http.StatusConflict, "it has committed a different entry at raft index %d", r.Index)
	case !s.IsPeer(r.MemberID):
		return reject(http.StatusGone, "member %s was removed from the cluster", membership.FormatID(r.MemberID))
	case !listed || r.MemberID == own.MemberID:
		return fmt.Errorf("it does not know member %s as a peer", membership.FormatID(r.MemberID))
	case r.Rejoins:
		return s.confirmQuorum(ctx, r)
	case r.Rejoining && max(own.History.Last(), r.History.Last()) < r.Witnessed && !s.hasQuorum(ctx):
		// The damaged database may be its last copy. A quorum has continued without that index, which may itself be damaged.
		return fmt.Errorf("it lacks raft index %d, which this member had committed", r.Witnessed)
	case s.Applied.Load() < r.Index:
		return reject(http.StatusTooEarly, "it has not applied raft index %d yet", r.Index)
	}
	return nil
}

func (s *Server) hasQuorum(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return s.Reads.Wait(ctx) == nil
}

// confirmQuorum returns nil if the cluster works without the requester, and has all that the requester knows to be committed.
func (s *Server) confirmQuorum(ctx context.Context, r *request) error {
	if !s.hasQuorum(ctx) {
		return errors.New("it has no quorum")
	}
	if committed := max(r.Index, r.History.Commit); s.Applied.Load() < committed {
		return reject(http.StatusConflict, "its cluster has not committed raft index %d, which this member has", committed)
	}
	if err := s.Fence.CheckPeers(r.MemberID); err != nil {
		return reject(http.StatusConflict, "%v", err)
	}
	return nil
}

func (s *Server) serveOffer(w http.ResponseWriter, _ *request) error {
	body, err := json.Marshal(offer{
		ClusterID: s.Fence.State().ClusterID, Members: s.Members(), Leads: s.Node.Status().RaftState == raft.StateLeader,
		Applied: s.Applied.Load(), Bytes: s.Size(),
	})
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
	return nil
}

func (s *Server) serveDatabase(w http.ResponseWriter, r *request) error {
	if r.ClusterID == 0 {
		return reject(http.StatusBadRequest, "the request has no cluster ID")
	}
	defer s.transfers.Add(-1)
	if s.transfers.Add(1) > maxTransfers {
		return errors.New("it is sending too many databases")
	}
	position, db, size, err := s.Open()
	if err != nil {
		return err
	}
	defer db.Close()
	// The term is read after the position, so it is at least the one in which this member learned that the position is committed.
	h := header{Term: s.Node.Status().HardState.GetTerm(), Bytes: size}
	if term := position.GetMetadata().GetTerm(); term <= membership.BootstrapTerm || h.Term < term {
		return errors.New("it has not applied an entry of a leader yet, or is stopping")
	}
	if h.Snapshot, err = proto.Marshal(position); err != nil {
		return err
	}
	log := s.Logger.With(zap.String("remote-peer-id", membership.FormatID(r.MemberID)), zap.Int64("bytes", size))
	log.Info("sending the database to a peer that is repairing itself")
	if err := s.send(w, h, db); err != nil {
		log.Warn("failed to send the database to a peer that is repairing itself", zap.Error(err)) // it notices the missing bytes
	}
	return nil
}

// send writes a database. It gives up if the receiver stalls, or if this member stops or becomes unfit.
func (s *Server) send(w http.ResponseWriter, h header, db io.Reader) error {
	control, interrupted := http.NewResponseController(w), make(chan struct{})
	stop := context.AfterFunc(s.Running, func() {
		defer close(interrupted)
		_ = control.SetWriteDeadline(time.Unix(1, 0))
	})
	defer func() {
		if !stop() {
			<-interrupted // w must not be used after the handler has returned
		}
	}()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Connection", "close") // so that no other request inherits the deadline
	_ = control.SetWriteDeadline(time.Now().Add(receiverTimeout(s.Timeout)))
	if err := h.write(w); err != nil {
		return err
	}
	buf := make([]byte, chunkBytes)
	for left := h.Bytes; left > 0; left -= chunkBytes {
		chunk := buf[:min(left, chunkBytes)]
		_, err := io.ReadFull(db, chunk)
		_ = control.SetWriteDeadline(time.Now().Add(receiverTimeout(s.Timeout)))
		if err = errors.Join(err, s.Running.Err(), s.Unfit()); err != nil { // after the deadline is set, so that a stop is not missed
			return err
		}
		if _, err := w.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}
