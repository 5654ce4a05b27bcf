package membership

import "errors"

// Errors of membership changes. Their texts are part of the peer protocol.
var (
	ErrIDRemoved       = errors.New("membership: ID removed")
	ErrIDExists        = errors.New("membership: ID exists")
	ErrIDNotFound      = errors.New("membership: ID not found")
	ErrPeerURLExists   = errors.New("membership: peerURL exists")
	ErrNotLearner      = errors.New("membership: can only promote a learner member")
	ErrTooManyLearners = errors.New("membership: too many learner members in cluster")
	// ErrLastVoter protects the last voter, without which nothing could be committed. In etcd all members panic instead.
	ErrLastVoter = errors.New("membership: cannot remove the last voting member")
)
