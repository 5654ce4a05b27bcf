package recovery

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/storage/state/membership"
)

// A candidate is a survivor on any machine.
type candidate struct {
	member membership.Member
	end    Position
	local  *survivor // nil on another machine
}

// rank puts the best candidate first. Ties are broken alike on every machine, so that only one of them proceeds.
func rank(a, b candidate) int {
	last := func(yes bool) int {
		if yes {
			return 1
		}
		return 0
	}
	return cmp.Or(b.end.compare(a.end), last(a.member.IsLearner)-last(b.member.IsLearner), cmp.Compare(a.member.ID, b.member.ID))
}

// choose ranks the survivors and fills in the report.
func (r *Recovery) choose() error {
	var all []candidate
	for i, s := range r.survivors {
		if s.corrupt() && len(r.survivors)+len(r.options.Remotes) > 1 {
			return fmt.Errorf("the member in %s has a CORRUPT alarm: its data differs from that of its peers; recover from another survivor, "+
				"or from this directory alone if you trust it", s.dir.Data)
		}
		for _, earlier := range r.survivors[:i] {
			if err := checkSameHistory(earlier, s); err != nil {
				return err
			}
		}
		all = append(all, candidate{s.self(), s.end, s})
	}
	best := slices.MinFunc(all, rank).local
	if !best.plan.Needless { // otherwise it no longer knows the others
		var err error
		if all, err = addRemotes(all, r.options.Remotes, best.plan.Members); err != nil {
			return err
		}
	}
	slices.SortFunc(all, rank)
	r.chosen, r.Report = all[0].local, newReport(all, best)
	return nil
}

// addRemotes looks the remote survivors up among the members. It skips local ones, so that one list serves on all machines.
func addRemotes(all []candidate, remotes []Remote, members []membership.Member) ([]candidate, error) {
	for _, remote := range remotes {
		var names []string
		var named []membership.Member
		for _, m := range members {
			if names = append(names, nameOf(m)); m.Name == remote.Member || membership.FormatID(m.ID) == remote.Member {
				named = append(named, m)
			}
		}
		switch {
		case len(named) > 1:
			return nil, fmt.Errorf("--compare: several members are named %s; specify the ID instead", remote.Member)
		case len(named) == 0:
			return nil, fmt.Errorf("--compare: %s is not among the members that this survivor knows (%s); check the name. "+
				"If that member was added later, it has more data: run the recovery there", remote.Member, strings.Join(names, ", "))
		}
		i := slices.IndexFunc(all, func(c candidate) bool { return c.member.ID == named[0].ID })
		if i < 0 {
			all = append(all, candidate{member: named[0], end: remote.Position})
		} else if all[i].end != remote.Position {
			return nil, fmt.Errorf("--compare: %s is at %s, not at %s; stop all survivors, and repeat --dry-run on each",
				remote.Member, all[i].end, remote.Position)
		}
	}
	return all, nil
}

// checkSameHistory returns an error unless the survivor with the later position has everything that the other has committed. Clusters that
// were bootstrapped with the same flags have the same IDs, but unrelated logs.
func checkSameHistory(a, b *survivor) error {
	switch {
	case a.cluster != b.cluster:
		return fmt.Errorf("%s and %s belong to different clusters (%s and %s); specify only the survivors of one",
			a.dir.Data, b.dir.Data, membership.FormatID(a.cluster), membership.FormatID(b.cluster))
	case a.id == b.id:
		return fmt.Errorf("%s (at %s) and %s (at %s) belong to the same member, %s; specify only one",
			a.dir.Data, a.end, b.dir.Data, b.end, nameOf(a.self()))
	case a.end.compare(b.end) < 0:
		a, b = b, a
	}
	if includes(a, b) {
		return nil
	}
	return fmt.Errorf("the histories in %s (revision %d) and %s (revision %d) differ, so neither has all the data of the other; "+
		"one may have started empty, or may have been restored or recovered before. Specify only the one whose data you want to keep",
		a.dir.Data, a.revision(), b.dir.Data, b.revision())
}

// includes reports whether a may hold all that b has committed, as far as their files can tell.
func includes(a, b *survivor) bool {
	if b.committed() > a.end.Index {
		return false
	}
	// An entry creates at most one revision, and an empty store is at revision 1.
	if b.revision() > max(a.revision(), 1)+int64(a.end.Index-a.files.DB.Index) {
		return false
	}
	first := max(a.from.Index, b.from.Index)
	for index := first; index <= b.committed(); index++ {
		if a.termAt(index) != b.termAt(index) {
			return false
		}
		// etcd and quoin may encode the initial members differently.
		if index > first && a.termAt(index) > membership.BootstrapTerm &&
			!bytes.Equal(a.log.Entries[index-a.from.Index-1].GetData(), b.log.Entries[index-b.from.Index-1].GetData()) {
			return false
		}
	}
	return true
}
