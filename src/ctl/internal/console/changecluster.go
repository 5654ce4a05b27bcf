package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/clusterurl"
	"quoin.dev/pkg/human"
)

// clusterChange returns a change that the command with args makes too.
func (r *request) clusterChange(title, note string, args []string, apply func(context.Context, *request) error) (*change, error) {
	return &change{Title: title, Notes: []string{note}, Command: r.Shell.Line(r.Cluster.Endpoints, args...), apply: apply, next: r.link("cluster")}, nil
}

// report waits for a report with the current members. The monitor's last one may be from before a change.
func (r *request) report() (diagnosis.Report, error) {
	const rounds = 3 // the cached one, the one in progress, and a new one
	var after time.Time
	for range rounds {
		s, err := r.monitor.Next(r.ctx, after)
		if err != nil || s.Err != nil {
			return s.Report, cmp.Or(err, s.Err)
		}
		ctx, cancel := r.call()
		now, err := r.client.MemberList(ctx, client.WithSerializable()) // defragmenting needs no quorum
		if cancel(); err != nil || sameMembers(s.Report, now.Members) {
			return s.Report, err
		}
		after = s.Time
	}
	return diagnosis.Report{}, errors.New("the member list is changing; try again")
}

func sameMembers(seen diagnosis.Report, now []*client.Member) bool {
	unseen := func(m *client.Member) bool {
		return !slices.ContainsFunc(seen.Members, func(l diagnosis.Line) bool { return l.Listed.ID == m.ID && l.Listed.IsLearner == m.IsLearner })
	}
	return len(now) == len(seen.Members) && !slices.ContainsFunc(now, unseen)
}

// member returns the member that the request names.
func (r *request) member() (diagnosis.Line, diagnosis.Report, error) {
	report, err := r.report()
	i := slices.IndexFunc(report.Members, func(m diagnosis.Line) bool { return fmt.Sprintf("%x", m.Listed.ID) == r.param("member") })
	if i < 0 {
		return diagnosis.Line{}, report, cmp.Or(err, errors.New("the cluster has no such member"))
	}
	return report.Members[i], report, err
}

func memberName(m diagnosis.Line) string {
	return strings.TrimSpace(fmt.Sprintf("%s (%x)", label(m.Listed.Name), m.Listed.ID))
}

// ifSameMembers guards a change of the members. The API has no condition for it, so a short race remains.
func ifSameMembers(seen diagnosis.Report, apply func(context.Context, *request) error) func(context.Context, *request) error {
	return func(ctx context.Context, r *request) error {
		now, err := r.client.MemberList(ctx)
		if err != nil {
			return err
		}
		if !sameMembers(seen, now.Members) {
			return errConflict
		}
		return apply(ctx, r)
	}
}

func quorumNote(voters int) string {
	return fmt.Sprintf("The cluster will have %s and a quorum of %d.", count(voters, "voting member"), voters/2+1)
}

func (r *request) prepareRemoveMember() (*change, error) {
	m, seen, err := r.member()
	if err != nil {
		return nil, err
	}
	if !m.Listed.IsLearner {
		seen.Voters--
	}
	if seen.Voters == 0 {
		return nil, errors.New("the last voting member cannot be removed")
	}
	return r.clusterChange("Remove member "+memberName(m), "The member will stop, and cannot rejoin with its current data. "+quorumNote(seen.Voters),
		[]string{"member", "remove", r.param("member")},
		ifSameMembers(seen, func(ctx context.Context, r *request) error { return errorOf(r.client.MemberRemove(ctx, m.Listed.ID)) }))
}

func (r *request) preparePromote() (*change, error) {
	m, seen, err := r.member()
	if err != nil {
		return nil, err
	}
	return r.clusterChange("Promote learner "+memberName(m), quorumNote(seen.Voters+1), []string{"member", "promote", r.param("member")},
		ifSameMembers(seen, func(ctx context.Context, r *request) error { return errorOf(r.client.MemberPromote(ctx, m.Listed.ID)) }))
}

// prepareAddMember adds only learners, so that a wrong URL cannot cost the quorum.
func (r *request) prepareAddMember() (*change, error) {
	name, peer := strings.TrimSpace(r.param("name")), strings.TrimSpace(r.param("url"))
	if _, err := clusterurl.ParseList([]string{peer}); err != nil {
		return nil, fmt.Errorf("peer URL: %w", err)
	}
	seen, err := r.report()
	if err != nil {
		return nil, err
	}
	all := []string{name + "=" + peer}
	for _, m := range seen.Members {
		for _, u := range m.Listed.PeerURLs {
			all = append(all, m.Listed.Name+"="+u)
		}
	}
	note := fmt.Sprintf("Then start it with --name %s --initial-advertise-peer-urls %s --initial-cluster %s --initial-cluster-state existing, and promote it.",
		term.Word(name), term.Word(peer), term.Word(strings.Join(all, ",")))
	return r.clusterChange("Add learner "+label(name), note, []string{"member", "add", name, "--learner", "--peer-urls=" + peer},
		ifSameMembers(seen, func(ctx context.Context, r *request) error {
			return errorOf(r.client.MemberAddAsLearner(ctx, []string{peer}))
		}))
}

func (r *request) prepareCompact() (*change, error) {
	if strings.TrimSpace(r.param("keep")) == "" {
		return nil, errors.New("enter the number of revisions to keep")
	}
	now, err := r.get(r.ctx, "\x00", client.WithCountOnly())
	if err != nil {
		return nil, err
	}
	revision := now.Header.Revision - r.number("keep")
	if revision < 1 {
		return nil, fmt.Errorf("there is nothing to compact: the cluster is only at revision %d", now.Header.Revision)
	}
	return r.clusterChange(fmt.Sprint("Compact at revision ", revision),
		"Earlier versions of all keys are permanently discarded, and watches that still need them are canceled. Current values are kept.",
		[]string{"compaction", fmt.Sprint(revision)}, func(ctx context.Context, r *request) error { return errorOf(r.client.Compact(ctx, revision)) })
}

func (r *request) prepareDefragment() (*change, error) {
	m, _, err := r.member()
	if err != nil {
		return nil, err
	}
	return &change{
		Title: "Defragment " + memberName(m), Command: r.Shell.Line([]string{m.Endpoint}, "defrag", "--command-timeout=1h"), next: r.link("cluster"),
		Notes: []string{"This frees about " + human.Bytes(uint64(max(0, m.Status.GetDbSize()-m.Status.GetDbSizeInUse()))) +
			" and can take minutes. A quoin member keeps serving meanwhile; an etcd member does not."},
		apply: func(_ context.Context, r *request) error { return errorOf(r.client.Defragment(r.ctx, m.Endpoint)) },
	}, nil
}

// prepareDisarm leaves alone alarms that are raised after the preview.
func (r *request) prepareDisarm() (*change, error) {
	ctx, cancel := r.call()
	defer cancel()
	seen, err := r.client.AlarmList(ctx)
	if err != nil || len(seen.Alarms) == 0 {
		return nil, cmp.Or(err, errors.New("there is no active alarm"))
	}
	note := ""
	for _, a := range seen.Alarms {
		note += fmt.Sprintf("%s on member %x. ", a.Alarm, a.MemberID)
	}
	note += "NOSPACE is raised again unless you have freed space. For CORRUPT, replace the member first, or it will serve inconsistent data."
	return r.clusterChange("Disarm "+count(len(seen.Alarms), "alarm"), note, []string{"alarm", "disarm"},
		func(_ context.Context, r *request) error {
			return errorOf(callEach(r, seen.Alarms, r.client.AlarmDisarm))
		})
}
