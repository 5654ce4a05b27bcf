package concurrency

import (
	"context"
	"errors"
	"strings"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/client"
)

var (
	// ErrElectionNotLeader is returned by Proclaim if the session is not the leader.
	ErrElectionNotLeader = errors.New("election: not leader")
	// ErrElectionNoLeader is returned by Leader if there is no leader.
	ErrElectionNoLeader = errors.New("election: no leader")
)

// Election elects one leader among sessions. Only Leader and Observe are safe for concurrent use.
//
// Leadership is lost when the session's lease expires; see Fencing in the package comment.
type Election struct {
	s   *Session
	pfx string

	key      string // empty = not leading
	revision int64  // create revision of key, or of the previous key
	header   *pb.ResponseHeader
}

// NewElection returns the election identified by the prefix.
func NewElection(s *Session, pfx string) *Election { return &Election{s: s, pfx: pfx} }

// ResumeElection returns an election that the session already leads through leaderKey, created at leaderRev. pfx is the prefix
// given to NewElection, with or without a trailing slash.
func ResumeElection(s *Session, pfx string, leaderKey string, leaderRev int64) *Election {
	if !strings.HasPrefix(leaderKey, keyPrefix(pfx)) {
		pfx = strings.TrimSuffix(pfx, "/")
	}
	return &Election{s: s, pfx: pfx, key: leaderKey, revision: leaderRev}
}

// Campaign enters the election with a value and waits until the session is the leader. If the context is done first, it
// withdraws. If the session is already a candidate, Campaign updates its value.
func (e *Election) Campaign(ctx context.Context, val string) error {
	key := keyOf(e.pfx, e.s)
	resp, err := e.s.client.Txn(ctx).
		If(client.Compare(client.CreateRevision(key), "=", 0)).
		Then(client.OpPut(key, val, client.WithLease(e.s.Lease()))).
		Else(client.OpGet(key)).
		Commit()
	if err != nil {
		return err
	}
	e.key, e.revision = key, resp.Header.Revision
	if !resp.Succeeded {
		own := resp.Responses[0].GetResponseRange().Kvs[0]
		e.revision = own.CreateRevision
		if string(own.Value) != val {
			if err := e.Proclaim(ctx, val); err != nil {
				return e.withdraw(err)
			}
		}
	}
	if _, err := waitForTurn(ctx, e.s, e.pfx, key, e.revision); err != nil {
		return e.withdraw(err)
	}
	e.header = resp.Header
	return nil
}

// withdraw deletes the candidate's key and returns reason.
func (e *Election) withdraw(reason error) error {
	ctx, cancel := e.s.cleanupContext()
	defer cancel()
	_ = e.Resign(ctx) // on failure, the key is deleted with the lease
	e.key = ""
	return reason
}

// Proclaim changes the value of the leader.
func (e *Election) Proclaim(ctx context.Context, val string) error {
	if e.key == "" {
		return ErrElectionNotLeader
	}
	resp, err := e.s.client.Txn(ctx).
		If(client.Compare(client.CreateRevision(e.key), "=", e.revision)).
		Then(client.OpPut(e.key, val, client.WithLease(e.s.Lease()))).
		Commit()
	if err != nil {
		return err
	}
	if !resp.Succeeded {
		e.key = ""
		return ErrElectionNotLeader
	}
	e.header = resp.Header
	return nil
}

// Resign gives up leadership. It does nothing if the session is not the leader.
func (e *Election) Resign(ctx context.Context) error {
	if e.key == "" {
		return nil
	}
	resp, err := e.s.client.Txn(ctx).
		If(client.Compare(client.CreateRevision(e.key), "=", e.revision)).
		Then(client.OpDelete(e.key)).
		Commit()
	if err != nil {
		return err
	}
	e.key, e.header = "", resp.Header
	return nil
}

// Leader returns the key and value of the leader, or ErrElectionNoLeader.
func (e *Election) Leader(ctx context.Context) (*client.GetResponse, error) {
	resp, err := e.s.client.Get(ctx, keyPrefix(e.pfx), client.WithFirstCreate()...)
	if err != nil {
		return nil, err
	}
	if len(resp.Kvs) == 0 {
		return nil, ErrElectionNoLeader
	}
	return resp, nil
}

// Key returns the leader key if the session is the leader, and "" otherwise.
func (e *Election) Key() string { return e.key }

// Rev returns the create revision of the session's leader key, which is a fencing token. It keeps its value after leadership
// ends; use Key to detect that.
func (e *Election) Rev() int64 { return e.revision }

// Header returns the response header of the last successful Campaign, Proclaim or Resign.
func (e *Election) Header() *pb.ResponseHeader { return e.header }
