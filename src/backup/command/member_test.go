package command

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// fakeMember serves a real store, with faults that a real member does not have on demand. e2e/interop/backup uses real ones.
type fakeMember struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedAuthServer
	pb.UnimplementedMaintenanceServer
	addr string

	cutSnapshot, wrongHash, wrongEvents atomic.Bool
	damagedSnapshot                     atomic.Bool   // its pages fail their checksums, but its SHA-256 is right
	crashAt                             atomic.Int64  // watches break within this revision
	leaderless                          atomic.Bool   // linearizable reads fail
	stalled                             atomic.Bool   // listing the alarms fails
	lostRevisions                       atomic.Int64  // reads are this far ahead of the snapshot
	reportedBytes, quotaBytes           atomic.Int64  // in its status
	raftIndex                           atomic.Uint64 // in its status
	delivered                           atomic.Int64  // the last revision that a watch has sent
	txns                                atomic.Int64  // how many have arrived
	password                            atomic.Value  // of the user root
	logins                              atomic.Int64  // how many have succeeded

	onNextStatus atomic.Pointer[func()] // runs once, before the response

	mu     sync.Mutex // guards writes and the fields below
	db     *backend.Backend
	store  *mvcc.Store
	events *sync.Map // []*mvccpb.Event by revision; members can share it
}

func startMember(t *testing.T) *fakeMember {
	l, server := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer(grpc.WaitForHandlers(true))
	m := &fakeMember{addr: l.Addr().String(), events: new(sync.Map)}
	m.db = must(backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db"), NoSync: true}))
	m.store = must(mvcc.Open(m.db, mvcc.Options{}))
	m.raftIndex.Store(1 << 20) // above any revision, as in a cluster that was never bumped
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	pb.RegisterKVServer(server, m)
	pb.RegisterWatchServer(server, m)
	pb.RegisterLeaseServer(server, m)
	pb.RegisterAuthServer(server, m)
	pb.RegisterMaintenanceServer(server, m)
	go func() { _ = server.Serve(l) }()
	db, store := m.db, m.store
	t.Cleanup(func() { server.Stop(); store.Close(); _ = db.Close() })
	return m
}

// become takes over the data of another member. Connections and watches continue, as they do behind a proxy.
func (m *fakeMember) become(other *fakeMember) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.db, m.store, m.events = other.db, other.store, other.events
}

func (m *fakeMember) data() (*backend.Backend, *mvcc.Store) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.db, m.store
}

// putEach writes each key in a revision of its own.
func (m *fakeMember) putEach(keys ...string) *fakeMember {
	for _, key := range keys {
		m.put(0, key)
	}
	return m
}

func (m *fakeMember) compact(revision int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	done := must(m.store.Compact(revision))
	m.db.Commit(backend.Applied{})
	<-done
}

// put writes keys in one revision.
func (m *fakeMember) put(lease int64, keys ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	txn := m.store.Begin()
	for _, key := range keys {
		txn.Put([]byte(key), []byte("value"), lease)
	}
	var events []*mvccpb.Event
	for _, c := range txn.End() {
		kv := new(mvccpb.KeyValue)
		if must(0, kv.UnmarshalVT(c.Row())); m.wrongEvents.Load() {
			kv.Value = []byte("other")
		}
		events = append(events, &mvccpb.Event{Kv: kv})
	}
	if len(events) > 0 {
		m.events.Store(events[0].Kv.ModRevision, events)
	}
	m.db.Commit(backend.Applied{})
}

// Watch sends each event as a fragment.
func (m *fakeMember) Watch(stream pb.Watch_WatchServer) error {
	r, err := stream.Recv()
	if m.lostRevisions.Load() > 0 {
		return stream.Send(&pb.WatchResponse{CompactRevision: 1})
	}
	for next := r.GetCreateRequest().GetStartRevision(); err == nil; err = stream.Context().Err() {
		m.mu.Lock()
		stored, _ := m.events.Load(next)
		m.mu.Unlock()
		events, _ := stored.([]*mvccpb.Event)
		for i := range events {
			if err := stream.Send(&pb.WatchResponse{Events: events[i : i+1], Fragment: i+1 < len(events)}); err != nil || next == m.crashAt.Load() {
				return io.ErrClosedPipe
			}
		}
		if time.Sleep(time.Millisecond); len(events) > 0 {
			m.delivered.Store(next)
			next++
		}
	}
	return err
}

func (m *fakeMember) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	db, _ := m.data()
	s := must(db.Snapshot())
	defer s.Close()
	data := must(io.ReadAll(s))
	if m.damagedSnapshot.Load() {
		data = bytes.ReplaceAll(data, []byte("value"), []byte("wrong"))
	}
	sum := sha256.Sum256(data)
	if data = append(data, sum[:]...); m.cutSnapshot.Load() {
		data = data[:len(data)/2]
	}
	return stream.Send(&pb.SnapshotResponse{Blob: data})
}

func (m *fakeMember) HashKV(_ context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	_, store := m.data()
	h, err := store.HashKV(r.Revision)
	if m.wrongHash.Load() && h.HashRevision > 1 {
		h.Hash++
	}
	return &pb.HashKVResponse{Hash: h.Hash, HashRevision: h.HashRevision, CompactRevision: h.CompactRevision}, apiError(err)
}

func apiError(err error) error {
	switch {
	case errors.Is(err, mvcc.ErrCompacted):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, mvcc.ErrFutureRevision):
		return rpctypes.ErrGRPCFutureRev
	}
	return err
}

func (m *fakeMember) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if m.leaderless.Load() && !r.Serializable {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	response := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: m.store.Revision() + m.lostRevisions.Load()}}
	if r.Revision > m.store.Revision() && r.Revision <= response.Header.Revision {
		return response, nil
	}
	_, err := m.store.Range(ctx, r.Key, nil, mvcc.RangeOptions{Revision: r.Revision}, func(row []byte) error {
		kv := new(mvccpb.KeyValue)
		response.Kvs = append(response.Kvs, kv)
		if must(0, kv.UnmarshalVT(row)); m.wrongEvents.Load() {
			kv.Value = []byte("other")
		}
		return nil
	})
	return response, apiError(err)
}

// Txn serves only reads.
func (m *fakeMember) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if m.txns.Add(1); len(r.Success) > 4 { // as with a low --max-txn-ops
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	response := new(pb.TxnResponse)
	for _, op := range r.Success {
		found, err := m.Range(ctx, op.GetRequestRange())
		if err != nil {
			return nil, err
		}
		response.Header = found.Header
		response.Responses = append(response.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found}})
	}
	return response, nil
}

// LeaseTimeToLive takes a lease's ID as its TTL.
func (*fakeMember) LeaseTimeToLive(_ context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return &pb.LeaseTimeToLiveResponse{GrantedTTL: max(r.ID, 0)}, nil
}

func (m *fakeMember) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	if hook := m.onNextStatus.Swap(nil); hook != nil {
		(*hook)()
	}
	return &pb.StatusResponse{DbSize: m.reportedBytes.Load(), DbSizeQuota: m.quotaBytes.Load(), RaftIndex: m.raftIndex.Load()}, nil
}

func (m *fakeMember) Alarm(context.Context, *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if m.stalled.Load() {
		return nil, errors.New("timed out") // the real error would be retried for 10 s
	}
	return &pb.AlarmResponse{}, nil
}

func (*fakeMember) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{}, nil
}

func (*fakeMember) LeaseLeases(context.Context, *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return &pb.LeaseLeasesResponse{}, nil
}
