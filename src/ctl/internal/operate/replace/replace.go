// Package replace replaces a member: it removes the old one, adds a learner, prints its settings, waits for it, and promotes it.
//
// No step reduces the number of healthy voting members below a quorum. A member that is down is removed first, which can only lower
// the quorum. One that is up is removed last, when its replacement votes. A learner is promoted only while it responds and has
// caught up.
//
// A run derives what is left to do from the member list, so it can be repeated after an interruption. The list forgets a removed
// member's URLs, and does not know the name of an unstarted one; the journal keeps both on the operator's machine.
package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/plain"
)

// Cluster is the part of admin.Cluster that Run uses.
type Cluster interface {
	Survey(context.Context) (uint64, admin.Members, error)
	Alarms(context.Context) ([]*client.AlarmMember, error)
	Settings(context.Context, admin.Member) (admin.Settings, error)
	MayQuery(clientURLs []string) bool
	Remove(ctx context.Context, id uint64) error
	AddLearner(ctx context.Context, peerURLs []string) error
	Promote(ctx context.Context, id uint64) error
}

// Options say which member to replace, and with what.
type Options struct {
	// Member is the name or ID of the old member.
	Member string
	// Name, PeerURLs and ClientURLs describe the new member. They default to those of the old one.
	Name                 string
	PeerURLs, ClientURLs []string
	// SettingsFile also receives the new member's settings, unless it is "".
	SettingsFile string
	// NoWait stops after the settings if the new member has not started.
	NoWait bool
	// Learner leaves the new member a learner.
	Learner bool
	// JournalDir holds the records of unfinished replacements. If it is "", none are kept.
	JournalDir string
}

// replacer is one run.
type replacer struct {
	*term.Runner
	situation
	options Options
	cluster Cluster
	journal journal
	members admin.Members // of the latest survey
	corrupt []uint64      // the members with a CORRUPT alarm
	donors  []donor

	unrecorded bool // the operator knows that the journal cannot be written
}

// Run replaces a member, or continues an interrupted replacement. It waits for the new member until ctx is done.
func Run(ctx context.Context, cluster Cluster, runner *term.Runner, o Options) error {
	r := &replacer{Runner: runner, options: o, cluster: cluster}
	if err := r.Track(func(p *term.Progress) error { return r.examine(ctx, p) }); err != nil {
		return err
	}
	if r.finished() {
		if !r.DryRun {
			r.journal.forget(r.record)
		}
		r.Printf("%s is a healthy %s at %s, so there is nothing to do.", r.Name, role(*r.next), list(r.PeerURLs))
		r.Printf("To rebuild it, stop it first. To move it to another machine, give the new --peer-urls.")
		return nil
	}
	r.describe()
	steps, complete := r.plan()
	done, err := r.Run(ctx, steps)
	switch {
	case err != nil:
		return err
	case !done && r.needsStart():
		r.Printf("The new member would have these settings:\n\n%s", plain.Block(strings.TrimSuffix(r.settings(), "\n")))
	case !done:
	case complete:
		r.journal.forget(r.record)
		r.conclude()
	default:
		r.Printf("The replacement is not finished. Start %s, then run %s.", r.Name, r.resumeCommand())
	}
	return nil
}

func (r *replacer) examine(ctx context.Context, p *term.Progress) (err error) {
	p.Detail("querying the members")
	var clusterID uint64
	if clusterID, r.members, err = r.cluster.Survey(ctx); err != nil {
		return fmt.Errorf("%w; run %s", err, r.Command("status"))
	}
	alarms, err := r.cluster.Alarms(ctx)
	if err != nil {
		return fmt.Errorf("failed to list the alarms: %w", err)
	}
	for _, a := range alarms {
		if a.Alarm == pb.AlarmType_CORRUPT {
			r.corrupt = append(r.corrupt, a.MemberID)
		}
	}
	r.journal = journal{r.options.JournalDir, clusterID}
	if r.situation, err = assess(r.members, r.healthy, r.journal.find(r.options.Member), r.options); err != nil || r.finished() {
		return err
	}
	r.donors = r.readSettings(ctx)
	return r.check()
}

// healthy reports whether a member contributes to the quorum, or would as a voting member.
func (r *replacer) healthy(m admin.Member) bool { return m.Up() && !slices.Contains(r.corrupt, m.ID()) }

// finished reports whether the only member of that name is already what the run would create.
func (r *replacer) finished() bool {
	return r.old == nil && r.next != nil && r.healthy(*r.next) && (!r.next.Learner() || r.options.Learner)
}

func (r *replacer) needsStart() bool { return r.next == nil || r.next.Status == nil }

func (r *replacer) removesLast() bool { return r.old != nil && r.healthy(*r.old) && !r.old.Learner() }

func (r *replacer) describe() {
	switch old := r.old; {
	case old == nil && r.next == nil:
		r.Printf("%s is not in the member list, so there is no old member to remove.", r.options.Member)
	case old == nil:
	case r.healthy(*old):
		r.Printf("%s (%x) is healthy. It stays until its replacement is ready.", old.Name(), old.ID())
	case old.Up():
		r.Printf("%s (%x) has a CORRUPT alarm.", old.Name(), old.ID())
	default:
		r.Printf("%s (%x) is down: %s.", old.Name(), old.ID(), strings.TrimSuffix(old.Problem(), "."))
	}
	if r.next != nil {
		r.Printf("The %s %x at %s is already in the member list, and takes the place of %s.", role(*r.next), r.next.ID(), list(r.PeerURLs), r.Name)
		if r.next.Started() && r.next.Status == nil {
			r.Printf("It is down. If it has lost its data, run %s first.", r.Command("member remove %x", r.next.ID()))
		}
	}
	r.Printf("%s.", r.tolerance())
}

// tolerance describes the voting members.
func (r *replacer) tolerance() string {
	voters := r.members.Voters()
	up := len(voters.Where(r.healthy))
	failures := fmt.Sprintf("%d failures", up-admin.Quorum(len(voters)))
	switch spare := up - admin.Quorum(len(voters)); {
	case spare <= 0:
		failures = "no failures"
	case spare == 1:
		failures = "1 failure"
	}
	return fmt.Sprintf("%d of %d voting members are up; the cluster tolerates %s", up, len(voters), failures)
}

// plan returns the remaining steps. complete is false if --no-wait cuts them short.
func (r *replacer) plan() (steps []term.Step, complete bool) {
	removeLast := r.removesLast()
	if r.leftover != nil {
		steps = append(steps, r.removal(*r.leftover, "An earlier run added it at "+list(r.leftover.Listed.PeerURLs)+"."))
	}
	if r.old != nil && !removeLast {
		steps = append(steps, r.removal(*r.old, "It can never rejoin with its old data."))
	}
	if r.next == nil && !r.automatic() {
		steps = append(steps, term.Step{Title: "Add a learner at " + list(r.PeerURLs), Destructive: true, Do: r.add})
	}
	if r.needsStart() {
		steps = append(steps, term.Step{Title: "Print the settings for the new " + r.Name, Do: r.handOver})
		if r.options.NoWait {
			return steps, false
		}
	}
	steps = append(steps, term.Step{Title: "Wait until the new " + r.Name + " has started and caught up", Do: r.await})
	if !r.options.Learner && (r.next == nil || r.next.Learner()) {
		steps = append(steps, term.Step{Title: "Promote it to a voting member", Destructive: true, Do: r.promote})
	}
	if removeLast {
		steps = append(steps, r.removal(*r.old, "It exits, and can never rejoin with its old data."))
	}
	return steps, true
}

func (r *replacer) removal(m admin.Member, caution string) term.Step {
	title := fmt.Sprintf("Remove the old %s (%x)", m.Name(), m.ID())
	if !m.Started() {
		title = fmt.Sprintf("Remove the unstarted %s %x", role(m), m.ID())
	}
	return term.Step{
		Title: title, Caution: caution, Destructive: true,
		Do: func(ctx context.Context, p *term.Progress) error { return r.remove(ctx, p, m.ID()) },
	}
}

func (r *replacer) conclude() {
	if len(r.OldClientURLs) > 0 && !slices.Equal(r.OldClientURLs, r.next.Listed.ClientURLs) {
		r.Printf("In the clients' endpoints, replace %s with %s.", list(r.OldClientURLs), list(r.next.Listed.ClientURLs))
	}
	if slices.Contains(r.corrupt, r.OldID) {
		r.Printf("The old member's CORRUPT alarm still blocks writes. Run %s.", r.Command("alarm disarm"))
	}
	r.Printf("Done. %s (%x) is a %s. %s.", r.next.Name(), r.next.ID(), role(*r.next), r.tolerance())
}

// resumeCommand continues this replacement on any machine, even one without the journal.
func (r *replacer) resumeCommand() string {
	flags := ""
	if r.Name != r.options.Member {
		flags += " --name=" + quote(r.Name)
	}
	if len(r.options.ClientURLs) > 0 {
		flags += " --client-urls=" + quote(list(r.options.ClientURLs))
	}
	if r.options.Learner {
		flags += " --learner"
	}
	return r.Command("member replace %s --peer-urls=%s%s", quote(r.options.Member), quote(list(r.PeerURLs)), flags)
}

func role(m admin.Member) string {
	if m.Learner() {
		return "learner"
	}
	return "voting member"
}

func list(urls []string) string { return strings.Join(urls, ",") }
