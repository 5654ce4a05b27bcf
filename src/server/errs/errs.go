// Package errs defines the errors that several components of a member return. Their texts are part of the API.
package errs

import (
	"errors"
	"fmt"
)

// After one of these errors the outcome of a write is unknown: it may still be applied.
var (
	ErrTimeout               = errors.New("etcdserver: request timed out")
	ErrTimeoutLeaderFail     = errors.New("etcdserver: request timed out, possibly due to previous leader failure")
	ErrTimeoutConnectionLost = errors.New("etcdserver: request timed out, possibly due to connection lost")
	ErrStopped               = errors.New("etcdserver: server stopped")
)

// Rejections of requests that only the leader can decide.
var (
	ErrNotLeader        = errors.New("etcdserver: not leader")
	ErrLearnerNotReady  = errors.New("etcdserver: can only promote a learner member which is in sync with leader")
	ErrNotEnoughStarted = errors.New("etcdserver: re-configuration failed due to not enough started members")
)

// ErrLeaderChanged ends a read that was waiting during an election, if the feature gate HideLeaderChanges is off.
var ErrLeaderChanged = errors.New("etcdserver: leader changed")

// ErrDiffers means that this member's data differs from that of the other members.
var ErrDiffers = errors.New("etcdserver: this member's data is inconsistent with its peers; use another endpoint")

// Errors of a request for the digest of a member's state.
var (
	// ErrNoState means that a peer does not compare states. It is an etcd member or an older release.
	ErrNoState = errors.New("the member compares only keys")
	// ErrStateForgotten means that the member knows only later states.
	ErrStateForgotten = errors.New("the member no longer has the state at this raft index")
)

// ErrPeersInOtherCluster means that the other initial members have already bootstrapped a different cluster.
var ErrPeersInOtherCluster = errors.New("the peers in --initial-cluster already belong to another cluster")

// AlreadyBootstrappedError means that the running cluster knows this member ID as one that has served before. The member has lost
// its data. Starting it empty under the same ID could undo its votes and acknowledgements.
type AlreadyBootstrappedError struct{ ID uint64 }

func (e *AlreadyBootstrappedError) Error() string {
	return fmt.Sprintf("member %x has already been bootstrapped; if its data is lost, remove it from the cluster, "+
		"add it again and start it with --initial-cluster-state=existing; to rebuild the whole cluster in place, "+
		"start all members with --initial-cluster-state=new and the same new --initial-cluster-token", e.ID)
}

// ErrTooManyRequests rejects a request before it enters the log.
var ErrTooManyRequests = errors.New("etcdserver: too many requests")

// Reasons why clients should use another member. Their texts must stay, because quoinctl matches them.
var (
	// ErrDamaged means that this member found damage in its files, and is about to stop. Its next start repairs them.
	ErrDamaged = errors.New("etcdserver: this member found disk damage and is stopping; use another endpoint")
	// ErrOtherCluster means that there is no leader because voters belong to another cluster. An election clears it.
	ErrOtherCluster = errors.New("etcdserver: this member has no leader and is waiting for peers that run as another cluster")
	// ErrRejoining means that the data directory was emptied or rolled back. It clears when the member has caught up and votes again.
	ErrRejoining = errors.New("etcdserver: this member lost its data and does not vote until it has caught up")
	// ErrDiverged means that this member has data that its peers lack or contradict. An operator has to choose between them.
	ErrDiverged = errors.New("etcdserver: this member's history differs from its peers'")
	// ErrUnconfirmed means that a peer has other data, and too few members respond to tell which is right. It clears when they do.
	ErrUnconfirmed = errors.New("etcdserver: this member's data is not confirmed by a majority")
)

// ErrOutvoted takes the place of ErrDamaged, which it matches, if the files are intact but a majority has other data.
var ErrOutvoted error = outvotedError{}

type outvotedError struct{}

func (outvotedError) Error() string {
	return "etcdserver: a majority has outvoted this member's data, and it is stopping; use another endpoint"
}

func (outvotedError) Unwrap() error { return ErrDamaged }

// ErrStartOver is a fatal error after which the caller should stop the member and start it again.
var ErrStartOver = errors.New("member: this member lost its data and bootstrapped before its cluster reached it; it rejoins at its next start")
