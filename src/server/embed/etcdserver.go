package embed

import (
	"context"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/pkg/types"

	"quoin.dev/server/errs"
)

// ErrStartOver reports that this member lost its data, and bootstrapped an empty cluster before its peers reached it. Etcd.Err,
// EtcdServer.ErrNotify and Server.Failed deliver it. Close the member and start it with the same settings, so that it rejoins.
var ErrStartOver = errs.ErrStartOver

// ErrMemberRemoved reports that the cluster has removed this member. To join again, it needs an empty data directory.
var ErrMemberRemoved error = removedError{}

type removedError struct{}

func (removedError) Error() string { return "the member has been permanently removed from the cluster" }

// Is matches by text, because a program may still compare with the variable that k3s's fork of etcd exports.
func (e removedError) Is(target error) bool { return target.Error() == e.Error() }

// EtcdServer is the member of an Etcd. Its methods may be called from any goroutine, even after the member has stopped.
type EtcdServer struct {
	Cfg *ServerConfig

	server *Server
	ready  chan struct{}
	errs   chan error
}

func newEtcdServer(server *Server) *EtcdServer {
	s := &EtcdServer{Cfg: newServerConfig(server.cfg), server: server, ready: make(chan struct{}), errs: make(chan error, 1)}
	go func() {
		if server.await(server.Serving()) && server.await(server.Member.Ready()) {
			close(s.ready)
		}
	}()
	return s
}

// ReadyNotify is closed when clients are served and the member takes part in its cluster. Without a quorum it stays open.
func (s *EtcdServer) ReadyNotify() <-chan struct{} { return s.ready }

// ErrNotify delivers the reason before the member stops by itself: ErrMemberRemoved, or the error of Etcd.Err. It is never closed.
func (s *EtcdServer) ErrNotify() <-chan error { return s.errs }

// StoppingNotify is closed when shutdown begins.
func (s *EtcdServer) StoppingNotify() <-chan struct{} { return s.server.stopping }

// StopNotify is closed when the member has stopped.
func (s *EtcdServer) StopNotify() <-chan struct{} { return s.server.stopped }

// Stop stops the member as Etcd.Close does, and waits for it.
func (s *EtcdServer) Stop() { s.server.Stop() }

// HardStop is the same as Stop, because a leadership transfer is faster than an election.
func (s *EtcdServer) HardStop() { s.server.Stop() }

// Client returns a client that needs no network, see Server.Client.
func (s *EtcdServer) Client() (*client.Client, error) { return s.server.Client() }

// Cluster returns this member's view of the membership.
func (s *EtcdServer) Cluster() Cluster { return Cluster{s.server.Member} }

// MemberID identifies this member.
func (s *EtcdServer) MemberID() types.ID { return types.ID(s.server.Member.ID) }

// ID is MemberID.
func (s *EtcdServer) ID() types.ID { return s.MemberID() }

// Leader returns the leader's ID, or 0 if this member knows no leader.
func (s *EtcdServer) Leader() types.ID { return types.ID(s.Lead()) }

// Lead is Leader as a number.
func (s *EtcdServer) Lead() uint64 { return s.server.Member.Status().Leader }

// IsLeader reports whether this member is the leader.
func (s *EtcdServer) IsLeader() bool { return s.Lead() == s.server.Member.ID }

// IsLearner reports whether this member is a learner.
func (s *EtcdServer) IsLearner() bool { return s.server.Member.IsLearner() }

// Term returns the current raft term.
func (s *EtcdServer) Term() uint64 { return s.server.Member.Status().Term }

// CommittedIndex returns the index of the last entry that this member knows to be committed.
func (s *EtcdServer) CommittedIndex() uint64 { return s.server.Member.Status().Commit }

// AppliedIndex returns the index of the last entry that this member has applied.
func (s *EtcdServer) AppliedIndex() uint64 { return s.server.Member.Status().Applied }

// MoveLeader transfers leadership to a voter, and waits until that voter is the leader. This member need not be the leader. Errors:
// leadership.ErrBadTransferee, leadership.ErrTransferTimeout.
func (s *EtcdServer) MoveLeader(ctx context.Context, _, transferee uint64) error {
	return s.server.Member.Leadership.RequestMove(ctx, transferee)
}

// LeaderChangedNotify is closed when a leader next becomes known. Call it again for each change.
func (s *EtcdServer) LeaderChangedNotify() <-chan struct{} {
	return s.server.Member.LeaderTracker.NextElection()
}

// Defragment returns the database's free pages to the file system. The member keeps serving meanwhile.
func (s *EtcdServer) Defragment() error { return s.server.Member.Defragment(context.Background()) }

// RequestTimeout is how long the member tries to serve one request before it gives up.
func (s *EtcdServer) RequestTimeout() time.Duration { return s.server.cfg.RequestTimeout() }

// Logger returns the logger of the member.
func (s *EtcdServer) Logger() *zap.Logger { return s.server.logger }
