package membership

import (
	"encoding/json"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// changeContext is the JSON that a conf change carries: the member, and whether an added voter is a promoted learner.
type changeContext struct {
	Member
	IsPromote bool `json:"isPromote,omitempty"`
}

// RemoveChange is the change that removes a member for good.
func RemoveChange(id uint64) *raftpb.ConfChange {
	return newChange(raftpb.ConfChangeRemoveNode, id, nil)
}

// UpdateChange is the change that replaces a member's peer URLs.
func UpdateChange(id uint64, peerURLs []string) *raftpb.ConfChange {
	return newChange(raftpb.ConfChangeUpdateNode, id, mustJSON(Member{ID: id, PeerURLs: peerURLs}))
}

// PromoteChange is the change that promotes a learner to a voter.
func PromoteChange(id uint64) *raftpb.ConfChange {
	return newChange(raftpb.ConfChangeAddNode, id, mustJSON(changeContext{Member: Member{ID: id}, IsPromote: true}))
}

func newChange(kind raftpb.ConfChangeType, id uint64, context []byte) *raftpb.ConfChange {
	return &raftpb.ConfChange{Type: kind.Enum(), NodeId: new(id), Context: context}
}

// EffectKind says what an applied change did to the member list.
type EffectKind uint8

// The effects.
const (
	Added EffectKind = iota + 1
	Removed
	Updated
	Promoted
)

// Effect describes an applied change, so that the caller can update its peer connections. Member is the state after the change,
// or before it for Removed.
type Effect struct {
	Kind   EffectKind
	Member Member
}

// Validate returns the error that Apply would return now, so that the caller need not propose a change that will fail.
func (c *Cluster) Validate(change *raftpb.ConfChange) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, err := c.resolve(change)
	return err
}

// Apply applies and persists a committed change, or rejects it with one of this package's errors and changes nothing. Every
// member reaches the same decision, since all have the same state at the same entry.
func (c *Cluster) Apply(change *raftpb.ConfChange) (Effect, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	effect, err := c.resolve(change)
	if err != nil {
		return Effect{}, err
	}
	m := effect.Member
	if effect.Kind == Removed {
		delete(c.members, m.ID)
		c.removed[m.ID] = true
		schema.RemoveMember(c.rows, m.ID)
		return effect, nil
	}
	c.members[m.ID] = m
	schema.PutMember(c.rows, m)
	return effect, nil
}

// resolve validates a change against the applied members and returns its effect. It ignores seeds, whose entries come later.
func (c *Cluster) resolve(change *raftpb.ConfChange) (Effect, error) {
	id := change.GetNodeId()
	present, known := c.members[id]
	if c.removed[id] {
		return Effect{}, ErrIDRemoved
	}
	switch change.GetType() {
	case raftpb.ConfChangeAddNode, raftpb.ConfChangeAddLearnerNode:
		return c.resolveAdd(decodeContext(change), present, known)
	case raftpb.ConfChangeRemoveNode:
		if !known {
			return Effect{}, ErrIDNotFound
		}
		if !present.IsLearner && c.isLastVoter(id) {
			return Effect{}, ErrLastVoter
		}
		return Effect{Removed, present}, nil
	case raftpb.ConfChangeUpdateNode:
		if !known {
			return Effect{}, ErrIDNotFound
		}
		urls := decodeContext(change).PeerURLs
		if c.urlTaken(urls, id) {
			return Effect{}, ErrPeerURLExists
		}
		// Change only the URLs. A new record would lose the learner flag and turn a learner into a voter (etcd#21694).
		present.PeerURLs = urls
		return Effect{Updated, present}, nil
	}
	panic(fmt.Sprintf("membership: unknown configuration change type %d for member %s; start this member with a version that supports it",
		change.GetType(), FormatID(id)))
}

func (c *Cluster) resolveAdd(context changeContext, present Member, known bool) (Effect, error) {
	if context.IsPromote {
		switch {
		case !known:
			return Effect{}, ErrIDNotFound
		case !present.IsLearner:
			return Effect{}, ErrNotLearner
		}
		present.IsLearner = false
		return Effect{Promoted, present}, nil
	}
	switch {
	case known:
		return Effect{}, ErrIDExists
	case c.urlTaken(context.PeerURLs, context.ID):
		return Effect{}, ErrPeerURLExists
	case context.IsLearner && c.learners() >= c.options.MaxLearners:
		return Effect{}, ErrTooManyLearners
	}
	return Effect{Added, context.Member}, nil
}

func (c *Cluster) urlTaken(urls []string, except uint64) bool {
	for id, m := range c.members {
		if id == except {
			continue
		}
		for _, u := range urls {
			if slices.Contains(m.PeerURLs, u) {
				return true
			}
		}
	}
	return false
}

func (c *Cluster) learners() int {
	n := 0
	for _, m := range c.members {
		if m.IsLearner {
			n++
		}
	}
	return n
}

func (c *Cluster) isLastVoter(id uint64) bool {
	for other, m := range c.members {
		if other != id && !m.IsLearner {
			return false
		}
	}
	return true
}

// decodeContext decodes the context of a committed change. An invalid context means a corrupt log or a bug in the proposer. It
// panics then, since continuing would let the members diverge.
func decodeContext(change *raftpb.ConfChange) changeContext {
	var context changeContext
	if err := json.Unmarshal(change.GetContext(), &context); err != nil {
		panic(fmt.Sprintf("membership: cannot decode the configuration change for member %s (%v): "+
			"the raft log is damaged; "+backend.RestoreAdvice, FormatID(change.GetNodeId()), err))
	}
	if context.ID != change.GetNodeId() {
		panic(fmt.Sprintf("membership: the configuration change for member %s contains member %s: "+
			"the raft log is damaged; "+backend.RestoreAdvice,
			FormatID(change.GetNodeId()), FormatID(context.ID)))
	}
	return context
}
