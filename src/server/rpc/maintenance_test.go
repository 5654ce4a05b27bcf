package rpc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// snapshot reads a database through its stream, checks the form of the messages, and returns it without its checksum.
func (s *served) snapshot(t *testing.T) []byte {
	t.Helper()
	w := NewWithT(t)
	stream, err := pb.NewMaintenanceClient(s.conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
	w.Expect(err).NotTo(HaveOccurred())
	var messages []*pb.SnapshotResponse
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		w.Expect(err).NotTo(HaveOccurred())
		messages = append(messages, m)
	}
	last := messages[len(messages)-1]
	var db bytes.Buffer
	for _, m := range messages[:len(messages)-1] {
		_, _ = db.Write(m.Blob)
	}
	left := db.Len()
	for i, m := range messages {
		w.Expect(m.Header).To(BeNil())
		w.Expect(m.Version).To(Equal("3.7.0"))
		if i < len(messages)-1 {
			w.Expect(m.Blob).To(HaveLen(min(32<<10, left)))
			left -= len(m.Blob)
		}
		w.Expect(m.RemainingBytes).To(BeEquivalentTo(left))
	}
	sum := sha256.Sum256(db.Bytes())
	w.Expect(last.Blob).To(Equal(sum[:]))
	w.Expect(db.Len() % 512).To(BeZero())
	return db.Bytes()
}

// TestSnapshotHoldsEverythingApplied: what was acknowledged before the call is in it, though it was not in the file then.
func TestSnapshotHoldsEverythingApplied(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	w.Eventually(func() string { return s.m.Status().StorageVersion }, "20s").Should(Equal("3.7.0"))
	for i := range 300 {
		s.put(t, fmt.Sprint("k", i), strings.Repeat("v", 1000))
	}
	hash, err := pb.NewMaintenanceClient(s.conn).Hash(t.Context(), &pb.HashRequest{})
	w.Expect(err).NotTo(HaveOccurred())
	path := filepath.Join(t.TempDir(), "db")
	w.Expect(os.WriteFile(path, s.snapshot(t), 0o600)).To(Succeed())
	b, err := backend.Open(backend.Options{Path: path, ReadOnly: true})
	w.Expect(err).NotTo(HaveOccurred())
	index, _ := b.Applied()
	w.Expect(index).To(Equal(s.m.Status().Applied))
	w.Expect(b.Hash(schema.IgnoredByHash)).To(Equal(hash.Hash))
	w.Expect(b.Close()).To(Succeed())
}

func TestUnreadSnapshotIsReleasedWhenItsClientLeaves(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	s.put(t, "k", "v")
	server := &maintenanceServer{identity: identity{m: s.m}}
	stuck := &stuckStream{ctx: t.Context(), sent: make(chan struct{}, 1), leave: make(chan struct{})}
	ended := make(chan error, 1)
	go func() { ended <- server.Snapshot(nil, stuck) }()
	w.Eventually(stuck.sent, "20s").Should(Receive())
	w.Expect(s.m.Figures(t.Context()).ReadingSnapshots).To(Equal(1))
	close(stuck.leave)
	w.Eventually(ended, "20s").Should(Receive(HaveOccurred()))
	w.Expect(s.m.Figures(t.Context()).ReadingSnapshots).To(BeZero())
}

func TestManySnapshotDownloadsAreServed(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	s.put(t, "k", "v")
	for range 40 {
		db, err := s.m.Snapshots.OpenDatabase()
		w.Expect(err).NotTo(HaveOccurred())
		defer db.Close()
	}
}

// stuckStream is a client that takes no message.
type stuckStream struct {
	grpc.ServerStreamingServer[pb.SnapshotResponse]
	ctx         context.Context
	sent, leave chan struct{}
}

func (s *stuckStream) Context() context.Context { return s.ctx }

func (s *stuckStream) Send(*pb.SnapshotResponse) error {
	select {
	case s.sent <- struct{}{}:
	default:
	}
	<-s.leave
	return io.ErrClosedPipe
}

func TestMemberThatNeverHadALeaderReportsItAndHasNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), serveInMemory(t, startMember(t, withAbsentPeer), Options{})
		maintenance := pb.NewMaintenanceClient(s.conn)
		w.Expect(maintenance.Status(t.Context(), &pb.StatusRequest{})).To(HaveField("Errors", ContainElement("etcdserver: no leader")))
		stream, err := maintenance.Snapshot(t.Context(), &pb.SnapshotRequest{})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(stream.Recv()).Error().To(MatchError(status.Error(codes.Unavailable, snapshotter.ErrNoData.Error())))
	})
}

func TestStatusDetailsAreSentOnRequestEvenIfTheCallIsRejected(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		details := func(ctx context.Context, method string, request, response any) ([]string, error) {
			var trailer metadata.MD
			err := s.conn.Invoke(ctx, method, request, response, grpc.Trailer(&trailer))
			return trailer[statusDetailsKey], err
		}
		ofStatus := func(ctx context.Context) ([]string, error) {
			return details(ctx, pb.Maintenance_Status_FullMethodName, &pb.StatusRequest{}, new(pb.StatusResponse))
		}
		asking := metadata.AppendToOutgoingContext(t.Context(), statusDetailsKey, "")
		w.Expect(ofStatus(t.Context())).To(BeEmpty())
		w.Expect(ofStatus(asking)).To(ConsistOf(HavePrefix("{")))
		w.Expect(details(asking, pb.Maintenance_Hash_FullMethodName, &pb.HashRequest{}, new(pb.HashResponse))).To(BeEmpty())

		s.loseQuorum(t)
		sent, err := ofStatus(metadata.AppendToOutgoingContext(asking, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader))
		w.Expect(err).To(MatchError(rpctypes.ErrGRPCNoLeader))
		w.Expect(sent).To(ConsistOf(HavePrefix("{")))
	})
}

func TestMaintenanceReportsSuccessAndFailure(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		maintenance, ctx := pb.NewMaintenanceClient(s.conn), t.Context()
		w.Expect(maintenance.Defragment(ctx, &pb.DefragmentRequest{})).Error().To(Succeed())
		w.Expect(maintenance.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: s.m.ID})).Error().To(Succeed())
		unknown := &pb.MoveLeaderRequest{TargetID: 404}
		w.Expect(maintenance.MoveLeader(ctx, unknown)).Error().To(MatchError(rpctypes.ErrGRPCBadLeaderTransferee))

		acknowledge := func(dirs []string, err error) (*usagepb.AcknowledgeResponse, error) {
			return repairs{acknowledge: func() ([]string, error) { return dirs, err }}.Acknowledge(ctx, nil)
		}
		w.Expect(acknowledge([]string{"outvoted"}, nil)).To(HaveField("Directories", ConsistOf("outvoted")))
		w.Expect(acknowledge(nil, errs.ErrStopped)).Error().To(MatchError(rpctypes.ErrGRPCStopped))
	})
}

func TestSnapshotStopsWithoutMemoryOrAtTheFirstFailedSend(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		sends, call := 0, &callContext{Context: t.Context(), hold: s.otherCall(t)}
		send := func(any) error {
			sends++
			return errBroken
		}
		download := func() error {
			stream := &snapshotStream{ServerStream: scriptedStream{bareStream: bareStream{ctx: call}, send: send}}
			return (&maintenanceServer{identity: identity{m: s.m}}).Snapshot(nil, stream)
		}
		w.Expect(status.Code(download())).To(Equal(status.Code(errBroken)))
		call.hold.Release()
		w.Expect(download()).To(MatchError(errTooManySnapshots))
		w.Expect(sends).To(Equal(1))
	})
}
