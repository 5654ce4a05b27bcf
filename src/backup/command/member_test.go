package command

import (
	"bytes"
	"context"
	"crypto/sha256"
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
	damagedSnapshot                     atomic.Bool  // its pages fail their checksums, but its SHA-256 is right
	crashAt                             atomic.Int64 // watches break within this revision
	leaderless                          atomic.Bool  // linearizable reads fail
	lostRevisions                       atomic.Int64 // reads are this far ahead of the snapshot

	mu     sync.Mutex // guards writes and events
	db     *backend.Backend
	store  *mvcc.Store
	events map[int64][]*mvccpb.Event
}

func startMember(t *testing.T) *fakeMember {
	l, server := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer(grpc.WaitForHandlers(true))
	m := &fakeMember{addr: l.Addr().String(), events: map[int64][]*mvccpb.Event{}}
	m.db = must(backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db"), NoSync: true}))
	m.store = must(mvcc.Open(m.db, mvcc.Options{}))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	pb.RegisterKVServer(server, m)
	pb.RegisterWatchServer(server, m)
	pb.RegisterLeaseServer(server, m)
	pb.RegisterAuthServer(server, m)
	pb.RegisterMaintenanceServer(server, m)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Stop(); m.store.Close(); _ = m.db.Close() })
	return m
}

// put writes keys in one revision.
func (m *fakeMember) put(lease int64, keys ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	txn := m.store.Begin()
	for _, key := range keys {
		txn.Put([]byte(key), []byte("value"), lease)
	}
	for _, c := range txn.End() {
		kv := new(mvccpb.KeyValue)
		if must(0, kv.UnmarshalVT(c.Raw)); m.wrongEvents.Load() {
			kv.Value = []byte("other")
		}
		m.events[c.Revision] = append(m.events[c.Revision], &mvccpb.Event{Kv: kv})
	}
	m.db.Commit(backend.Applied{})
}

// Watch sends each event as a fragment.
func (m *fakeMember) Watch(stream pb.Watch_WatchServer) error {
	r, err := stream.Recv()
	for next := r.GetCreateRequest().GetStartRevision(); err == nil; err = stream.Context().Err() {
		m.mu.Lock()
		events := m.events[next]
		m.mu.Unlock()
		for i := range events {
			if err := stream.Send(&pb.WatchResponse{Events: events[i : i+1], Fragment: i+1 < len(events)}); err != nil || next == m.crashAt.Load() {
				return io.ErrClosedPipe
			}
		}
		if time.Sleep(time.Millisecond); len(events) > 0 {
			next++
		}
	}
	return err
}

func (m *fakeMember) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	s := must(m.db.Snapshot())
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
	h, err := m.store.HashKV(r.Revision)
	if m.wrongHash.Load() {
		h.Hash++
	}
	return &pb.HashKVResponse{Hash: h.Hash, HashRevision: h.HashRevision, CompactRevision: h.CompactRevision}, err
}

func (m *fakeMember) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if m.leaderless.Load() && !r.Serializable {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: m.store.Revision() + m.lostRevisions.Load()}}, nil
}

// LeaseTimeToLive takes a lease's ID as its TTL.
func (*fakeMember) LeaseTimeToLive(_ context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return &pb.LeaseTimeToLiveResponse{GrantedTTL: max(r.ID, 0)}, nil
}

func (*fakeMember) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{}, nil
}

func (*fakeMember) Alarm(context.Context, *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return &pb.AlarmResponse{}, nil
}

func (*fakeMember) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{}, nil
}

func (*fakeMember) LeaseLeases(context.Context, *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return &pb.LeaseLeasesResponse{}, nil
}
