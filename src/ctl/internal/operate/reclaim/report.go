package reclaim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/observe/top"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

const (
	// fullPercent is the share of the quota from which writes would soon be blocked again, and tightPercent the share that deserves
	// a warning.
	fullPercent  = 95
	tightPercent = 80
	// largestRows is how many prefixes and keys are named.
	largestRows = 5
	// maxScanBytes is the largest size in use at which all keys of an etcd member are read unasked.
	maxScanBytes = 512 << 20
)

// measure finds the largest prefixes. Only a lack of permission stops the run, because the steps would fail for the same reason.
func (r *reclaimer) measure(ctx context.Context) error {
	for _, m := range r.targets {
		space, err := r.cluster.Space(ctx, m)
		switch {
		case errors.Is(err, rpctypes.ErrPermissionDenied):
			return withRoleHint(err)
		case errors.Is(err, probe.ErrUnsupported):
			r.legacy = true
		case err == nil:
			r.space = space
		}
	}
	if r.space == nil && r.legacy && r.targets[0].Status.DbSizeInUse <= maxScanBytes {
		r.space, _ = r.cluster.Scan(r.targets[0])
	}
	return ctx.Err()
}

func (r *reclaimer) printMembers() {
	if r.blocked {
		r.Printf("Writes are blocked by a NOSPACE alarm.\n")
	}
	table := tabwriter.NewWriter(r.Out, 0, 0, 2, ' ', 0)
	plain.Fprintf(table, "MEMBER\tDB SIZE\tIN USE\tQUOTA\tSTATE\n")
	for _, m := range r.members {
		sizes := "-\t-\t-"
		if s := m.Status; s != nil {
			sizes = size(s.DbSize) + "\t" + size(s.DbSizeInUse) + "\t" + quota(m)
		}
		plain.Fprintf(table, "%s\t%s\t%s\n", m.Name(), plain.Block(sizes), state(m))
	}
	table.Flush()
}

func state(m admin.Member) string {
	switch {
	case !m.Up():
		return "skipped: " + m.Problem()
	case m.Learner():
		return "skipped: a learner accepts no defragmentation request"
	case m.Leads():
		return "leader"
	}
	return "follower"
}

func (r *reclaimer) printLargest() {
	if r.space == nil {
		r.Printf("\nTo list the largest prefixes, run %s.", r.Command("top space --once --scan"))
		return
	}
	if r.space.Total.Bytes() == 0 {
		return
	}
	table := tabwriter.NewWriter(r.Out, 0, 0, 2, ' ', 0)
	plain.Fprintf(table, "\nLARGEST PREFIXES AND KEYS\tKEYS\tCURRENT\tHISTORY\n")
	space := top.NewReport(top.Sample{Space: r.space}, top.ByShare, largestRows).Space
	space.Total.Text = "(all)"
	for _, e := range append(space.Largest, space.Total) {
		history := size(e.HistoryBytes)
		if space.Total.Revisions == 0 { // a scan sees only the current keys
			history = "unknown"
		}
		plain.Fprintf(table, "%s\t%d\t%s\t%s\n", e.Text, e.Keys, size(e.LiveBytes), history)
	}
	table.Flush()
	if full := r.targets.Where(func(m admin.Member) bool { return exceeds(space.Total.LiveBytes, m, tightPercent) }); len(full) > 0 {
		r.Printf("\nWarning: the current keys alone take %s of the %s quota, so this may not free enough space.",
			size(space.Total.LiveBytes), quota(full[0]))
	}
}

// conclude prints what is left to do. It returns an error unless the run has reached its goal.
func (r *reclaimer) conclude() error {
	for _, m := range r.members {
		switch {
		case !m.Up() && m.Started():
			r.Printf("%s was skipped. If the alarm returns when it is back, run this command again.", m.Name())
		case m.Learner() && fills(tightPercent)(m):
			r.Printf("The learner %s was skipped, and can raise the alarm again. quoin defragments it automatically; on etcd, stop it and "+
				"run `quoinutl defrag` on its data directory.", m.Name())
		}
	}
	if len(r.failed) > 0 {
		return fmt.Errorf("failed to defragment %s%s; check the server log and that the disk can hold a second copy of the database, "+
			"then run this command again", r.failed.Names(), r.consequence())
	}
	if tight := r.targets.Where(fills(tightPercent)); len(tight) > 0 {
		r.printRemedies(tight[0])
	}
	if full := r.targets.Where(fills(fullPercent)); len(full) > 0 {
		if r.historyFills(full[0]) {
			return fmt.Errorf("the kept history fills the quota%s; lower --keep-revisions or raise the quota", r.consequence())
		}
		return fmt.Errorf("the remaining data fills the quota%s; delete keys or raise the quota", r.consequence())
	}
	largest := slices.MaxFunc(r.targets, bySize)
	r.Printf("Done. The database takes %s (quota: %s), and writes are accepted.", size(largest.Status.DbSize), quota(largest))
	return nil
}

func (r *reclaimer) consequence() string {
	if r.blocked {
		return ", so writes are still blocked"
	}
	return ""
}

// historyFills reports whether keeping fewer revisions may be enough. That comes before deleting any current key.
func (r *reclaimer) historyFills(m admin.Member) bool {
	return r.keepRevisions > 0 && (r.space == nil || !exceeds(r.space.Total.LiveBytes, m, tightPercent))
}

func (r *reclaimer) printRemedies(m admin.Member) {
	s := m.Status
	r.Printf("The remaining data takes %d%% of the quota on %s (%s of %s). Do one of these:",
		100*s.DbSize/s.DbSizeQuota, m.Name(), size(s.DbSize), quota(m))
	if r.historyFills(m) {
		r.Printf("  - Keep fewer than %d revisions. To keep only the current keys, run %s.", r.keepRevisions, r.Command("reclaim --keep-revisions=0"))
	} else { // a deleted key takes space for as long as its history is kept
		r.Printf("  - Delete keys that you do not need with %s, then run %s. Deletes work while the alarm is raised.",
			r.Command("del --prefix PREFIX"), r.Command("reclaim"))
	}
	r.Printf("  - Set ETCD_QUOTA_BACKEND_BYTES=%d on all members, or quota-backend-bytes if they use flags or a configuration file.\n"+
		"    Restart them one at a time, then run this command again.", 2*max(s.DbSizeQuota, s.DbSize))
}

// fills returns a test for whether a member's file takes a share of its quota.
func fills(percent int64) func(admin.Member) bool {
	return func(m admin.Member) bool { return exceeds(m.Status.GetDbSize(), m, percent) }
}

func exceeds(bytes int64, m admin.Member, percent int64) bool {
	limit := m.Status.GetDbSizeQuota()
	return limit > 0 && bytes >= limit/100*percent
}

func bySize(a, b admin.Member) int { return cmp.Compare(a.Status.DbSize, b.Status.DbSize) }

func quota(m admin.Member) string {
	switch limit := m.Status.GetDbSizeQuota(); {
	case limit < 0:
		return "none"
	case limit == 0: // before etcd 3.6
		return "unknown"
	default:
		return size(limit)
	}
}

func size(bytes int64) string { return human.Bytes(uint64(max(bytes, 0))) }
