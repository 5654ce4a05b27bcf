// Package errs defines the errors that several components of a member return. Their texts are part of the API.
package errs

import "errors"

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
