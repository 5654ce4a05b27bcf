package migrate

import (
	"fmt"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
)

// method is how the members are switched.
type method string

const (
	rolling  method = "rolling"
	stopAll  method = "stop-all"
	noSwitch method = "none" // all members run quoin
)

func (r *rehearser) command(args ...string) string { return "`" + r.Shell.Line(nil, args...) + "`" }

// plan adds the steps and the way back to the result. All checks have passed.
func (r *rehearser) plan() {
	result, old := &r.result, r.members.Where(needsSwitch)
	if len(old) == 0 {
		result.Method = noSwitch
		result.Steps = append(result.Steps, "Run "+r.command("status")+" to see whether the migration still has to be finalized.")
		return
	}
	// Learners risk no quorum, and with the leader last there is only one election.
	followers := old.Voters().Where(func(m admin.Member) bool { return !m.Leads() })
	for _, m := range slices.Concat(old.Where(admin.Member.Learner), followers, old.Where(admin.Member.Leads)) {
		result.Order = append(result.Order, m.Name())
	}
	result.Method = rolling
	if slices.ContainsFunc(old, cannotMix) || len(checkPermissions(r.members, r.auth)) > 0 {
		result.Method = stopAll
	}
	result.Steps, result.Rollback = r.steps(old), r.wayBack(versionOf(old[0]))
}

func (r *rehearser) steps(old admin.Members) []string {
	from, names := versionOf(old[0]), strings.Join(r.result.Order, ", ")
	steps := []string{
		"Save a snapshot, and copy it to another machine: `" + r.Shell.Line([]string{r.source().Endpoint}, "snapshot", "save", "before.db") + "`.",
		"On each machine, install quoin, keep the etcd binary, and run `quoin --check-config` with etcd's settings, including those in " +
			"its systemd unit. It must report that the data directory contains member data.",
	}
	start := "start quoin with the same settings and data directory."
	switch {
	case from.Minor == 6:
		start += " Add --hold-cluster-version to keep the way back open."
	case r.v2 == warning, r.v2 == unknown:
		start += " If it finds v2 keys, it exits: run the export-v2 command that it prints, and start it again."
	}
	wait := "Wait until " + r.command("status", fmt.Sprintf("--cluster-id=%x", r.source().Status.GetHeader().GetClusterId())) + " shows that all members are up, and reports no new problem."
	if r.result.Method == stopAll {
		steps = append(steps, "Stop etcd on all of "+names+". The cluster is unavailable until quoin runs.", "On each of them, "+start, wait)
	} else {
		if len(r.members.Voters()) < 3 {
			wait += " The cluster is unavailable while a voting member restarts."
		}
		steps = append(steps, "On "+r.result.Order[0]+", stop etcd, then "+start, wait)
		if rest := r.result.Order[1:]; len(rest) > 0 {
			order := strings.Join(rest, ", then ")
			if slices.ContainsFunc(old, admin.Member.Leads) {
				order += " (the leader)"
			}
			steps = append(steps, fmt.Sprintf("Repeat steps %d and %d on %s.", len(steps)-1, len(steps), order))
		}
	}
	if from.Before(diagnosis.CurrentEtcdVersion.Minor) {
		steps = append(steps, "When you no longer need the way back, run "+r.command("migrate", "finalize")+".")
	}
	return steps
}

func (r *rehearser) wayBack(to diagnosis.EtcdVersion) []string {
	swap := "On one member at a time, the leader last, stop quoin and start etcd %s with its old settings on the same data directory."
	if r.result.Method == stopAll {
		swap = "Stop quoin on all members, then start etcd %s with its old settings on the same data directories."
	}
	limit := "This works at any time."
	switch {
	case to.Before(6):
		limit = "This works until you finalize. After that, only before.db is left, without the later writes."
	case to.Minor == 6:
		limit = "If you have finalized, or switched all members without --hold-cluster-version, first run " + r.command("downgrade", "enable", "3.6") + "."
	}
	const own = "etcd exits on flags that only quoin has, and on the compaction mode quota. It has no quoin_* metrics, and does not " +
		"defragment or clear NOSPACE by itself, so keep your maintenance jobs."
	return append([]string{fmt.Sprintf(swap, to.Series()) + " No v3 write is lost.", limit, own}, r.lost...)
}

func (r *rehearser) printPlan() {
	r.runner.Printf("\n%s", map[method]string{
		rolling:  "Ready to migrate, one member at a time:",
		stopAll:  "Ready to migrate, with all members stopped:",
		noSwitch: "All members already run quoin:",
	}[r.result.Method])
	for i, step := range r.result.Steps {
		r.runner.Printf("  %d. %s", i+1, step)
	}
	if len(r.result.Rollback) > 0 {
		r.runner.Printf("\nThe way back:")
	}
	for _, text := range r.result.Rollback {
		r.runner.Printf("  %s", text)
	}
}
