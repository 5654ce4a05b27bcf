package rpc

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/snapshotter"
)

const (
	// snapshotBlobBytes is how much of the database a message carries.
	snapshotBlobBytes = 32 << 10
	// snapshotBytes is the memory of a download: its buffer, and the messages that gRPC queues.
	snapshotBytes = 4 * snapshotBlobBytes
)

// errTooManySnapshots means that there is no memory for another download.
var errTooManySnapshots = status.Error(codes.ResourceExhausted,
	"etcdserver: too many snapshot downloads in progress; retry when one has finished")

// Snapshot sends the database as it is now, and its SHA-256 in a message of its own at the end.
func (s *maintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	if !holdOf(stream.Context()).Keep(snapshotBytes) {
		return errTooManySnapshots
	}
	db, err := s.m.Snapshots.OpenDatabase()
	if errors.Is(err, snapshotter.ErrNoData) || errors.Is(err, errs.ErrRejoining) {
		return status.Error(codes.Unavailable, err.Error()) // clients retry, on another member if they know one
	}
	if err != nil {
		return toWire(err)
	}
	return toWire(cmp.Or(sendDatabase(db, stream), db.Close()))
}

// sendDatabase sends db and then its checksum.
func sendDatabase(db *snapshotter.Database, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	sum, left := sha256.New(), db.Size()
	blob := make([]byte, snapshotBlobBytes)
	for left > 0 {
		n, err := io.ReadFull(db, blob[:min(snapshotBlobBytes, left)])
		if err != nil {
			return err
		}
		_, _ = sum.Write(blob[:n]) // writing to a hash never fails
		left -= int64(n)
		if err := stream.Send(&pb.SnapshotResponse{RemainingBytes: uint64(left), Blob: blob[:n], Version: db.Version}); err != nil {
			return err
		}
	}
	return stream.Send(&pb.SnapshotResponse{Blob: sum.Sum(nil), Version: db.Version})
}
