package replace

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
)

// situation says how far a replacement has come.
type situation struct {
	record
	old      *admin.Member // nil if it has been removed
	next     *admin.Member // the new member; nil if it has not been added
	leftover *admin.Member // a learner that an earlier run added at other URLs, and that has never started
}

// assess finds the old and the new member. earlier is the journal's record of an unfinished run, or zero.
func assess(members admin.Members, healthy func(admin.Member) bool, earlier record, o Options) (s situation, err error) {
	named := match(members, o.Member)
	// The record is out of date if another member has taken the name since.
	if slices.ContainsFunc(named, func(m admin.Member) bool { return m.ID() != earlier.OldID && !at(m, earlier.PeerURLs) }) {
		earlier = record{}
	}
	s.record = earlier
	if s.PeerURLs, err = choosePeerURLs(members, named, earlier, o); err != nil {
		return s, err
	}
	holder := first(members.Where(func(m admin.Member) bool { return at(m, s.PeerURLs) }))
	others := named.Where(func(m admin.Member) bool { return holder == nil || m.ID() != holder.ID() })
	if len(others) > 1 {
		return s, admin.Ambiguous(listed(others))
	}
	s.old = first(others)
	if s.Name = cmp.Or(o.Name, earlier.Name, nameOf(named, o.Member)); s.Name == "" {
		return s, fmt.Errorf("the name of member %s is unknown; give the name for its replacement with --name", o.Member)
	}
	switch isNamed := len(others) < len(named); {
	case holder == nil:
	case isNamed && s.old == nil && needsReplacing(*holder, healthy, earlier):
		s.old = holder
	case !sameURLs(holder.Listed.PeerURLs, s.PeerURLs) && isNamed:
		return s, fmt.Errorf("%s is running at %s; stop it first, or change its URLs with `member update`", holder.Name(), list(holder.Listed.PeerURLs))
	case isNamed, holder.Listed.Name == s.Name, holder.Learner() && (!holder.Started() || at(*holder, earlier.PeerURLs)):
		s.next = holder
	default:
		return s, fmt.Errorf("%s is the peer URL of member %s; give another with --peer-urls", list(holder.Listed.PeerURLs), holder.Name())
	}
	if s.next == nil {
		s.leftover = first(members.Where(func(m admin.Member) bool {
			return m.Learner() && !m.Started() && at(m, earlier.PeerURLs) && (s.old == nil || m.ID() != s.old.ID())
		}))
	}
	if s.old != nil {
		s.OldID, s.OldName, s.OldPeerURLs, s.OldClientURLs = s.old.ID(), s.old.Listed.Name, s.old.Listed.PeerURLs, s.old.Listed.ClientURLs
	}
	if len(o.ClientURLs) > 0 || !sameURLs(earlier.PeerURLs, s.PeerURLs) {
		s.ClientURLs = o.ClientURLs
	}
	return s, s.checkIntent(members, earlier, o)
}

// needsReplacing tells the old member from a new one at the same URLs. A learner that an unfinished run has added is new, even if
// it has stopped since.
func needsReplacing(m admin.Member, healthy func(admin.Member) bool, earlier record) bool {
	isNew := m.Learner() && (!m.Started() || at(m, earlier.PeerURLs) && m.ID() != earlier.OldID)
	return !isNew && !healthy(m)
}

// choosePeerURLs returns the peer URLs of the new member.
func choosePeerURLs(members, named admin.Members, earlier record, o Options) ([]string, error) {
	switch {
	case len(o.PeerURLs) > 0:
		return o.PeerURLs, nil
	case len(earlier.PeerURLs) > 0:
		return earlier.PeerURLs, nil
	case len(named) == 1:
		return named[0].Listed.PeerURLs, nil
	case len(named) > 1:
		return nil, admin.Ambiguous(listed(named))
	}
	hint := "if it has already been removed, give the new member's --peer-urls"
	if waiting := first(members.Where(func(m admin.Member) bool { return m.Learner() && !m.Started() })); waiting != nil {
		hint = "if the unstarted learner is its replacement, add --peer-urls=" + list(waiting.Listed.PeerURLs)
	}
	return nil, errors.New(admin.NoMatch(listed(members), o.Member) + "; " + hint)
}

// checkIntent rejects what is probably a mistake.
func (s situation) checkIntent(members admin.Members, earlier record, o Options) error {
	down := members.Voters().Down()
	switch {
	case s.old == nil && s.next == nil && earlier.Name == "" && len(down) > 0: // a misspelled name
		return fmt.Errorf("%s; replace or remove the members that are down (%s) before you add one", admin.NoMatch(listed(members), o.Member), down.Names())
	case s.old == nil:
	case s.old.Repairing(), s.old.Rejoining():
		return fmt.Errorf("%s is recovering by itself (%s); wait for it, or stop it first to replace it anyway", s.old.Name(), s.old.Problem())
	}
	if s.next != nil {
		return nil
	}
	if twin := first(members.Where(func(m admin.Member) bool { return m.Listed.Name == s.Name && m.ID() != s.OldID })); twin != nil && s.Name != s.OldName {
		return fmt.Errorf("member %x is already named %s; give another --name", twin.ID(), s.Name)
	}
	return nil
}

func match(members admin.Members, ref string) admin.Members {
	matches := admin.Match(listed(members), ref)
	return members.Where(func(m admin.Member) bool { return slices.Contains(matches, m.Listed) })
}

// nameOf returns the name that ref stands for, or "" if it is the ID of an unstarted or removed member.
func nameOf(named admin.Members, ref string) string {
	// Shorter hexadecimal strings are more likely names, such as db1.
	const minIDDigits = 12
	if len(named) > 0 {
		return named[0].Listed.Name
	}
	if _, err := admin.ParseID(ref); err == nil && len(ref) >= minIDDigits {
		return ""
	}
	return ref
}

func listed(members admin.Members) (entries []*client.Member) {
	for _, m := range members {
		entries = append(entries, m.Listed)
	}
	return entries
}

func first(members admin.Members) *admin.Member {
	if len(members) == 0 {
		return nil
	}
	return &members[0]
}
