package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/observe/diagnosis"
)

// Member is an entry of the member list, with the member's own response.
type Member struct{ diagnosis.Member }

// ID returns the member ID.
func (m Member) ID() uint64 { return m.Listed.GetID() }

// Name returns the name, or the ID if the member has never started.
func (m Member) Name() string { return cmp.Or(m.Listed.GetName(), fmt.Sprintf("%x", m.ID())) }

// Started reports whether the member has ever joined the cluster.
func (m Member) Started() bool { return m.Listed.GetName() != "" }

// Learner reports whether the member is a learner.
func (m Member) Learner() bool { return m.Listed.GetIsLearner() }

// Up reports whether the member responds, follows a leader or is the leader, and has a working disk.
func (m Member) Up() bool { return m.Status.GetLeader() != 0 && !m.Excluded() && !m.Stalled() }

// Leads reports whether the member considers itself the leader.
func (m Member) Leads() bool { return m.Up() && m.Status.Leader == m.ID() }

// Rejoining reports whether the member has lost its data and is catching up under its old ID.
func (m Member) Rejoining() bool {
	return slices.ContainsFunc(m.Status.GetErrors(), func(text string) bool { return strings.HasPrefix(text, "etcdserver: this member lost its data") })
}

// Problem says why the member is not up.
func (m Member) Problem() string {
	switch {
	case m.Status == nil:
		return m.Trouble
	case m.Excluded():
		return strings.Join(m.Status.Errors, "; ")
	case m.Stalled():
		return "its disk is stalled"
	case m.Status.Leader == 0:
		return "it has no leader"
	}
	return ""
}

// Members is a member list.
type Members []Member

// Where returns the members that match.
func (ms Members) Where(match func(Member) bool) Members {
	return slices.DeleteFunc(slices.Clone(ms), func(m Member) bool { return !match(m) })
}

// Find returns the member with an ID.
func (ms Members) Find(id uint64) (m Member, found bool) {
	if i := slices.IndexFunc(ms, func(m Member) bool { return m.ID() == id }); i >= 0 {
		return ms[i], true
	}
	return m, false
}

// Voters returns the voting members.
func (ms Members) Voters() Members { return ms.Where(func(m Member) bool { return !m.Learner() }) }

// Down returns the members that are not up.
func (ms Members) Down() Members { return ms.Where(func(m Member) bool { return !m.Up() }) }

// LeaderFirst returns the voting members that are up, starting with the leader.
func (ms Members) LeaderFirst() Members {
	up := ms.Voters().Where(Member.Up)
	return append(up.Where(Member.Leads), up.Where(func(m Member) bool { return !m.Leads() })...)
}

// Names lists the members for a message.
func (ms Members) Names() string {
	names := make([]string, len(ms))
	for i, m := range ms {
		names[i] = m.Name()
	}
	return strings.Join(names, ", ")
}

// Quorum returns the majority of the given number of voting members.
func Quorum(voters int) int { return voters/2 + 1 }
