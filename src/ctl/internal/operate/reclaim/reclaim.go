// Package reclaim frees database space: it compacts the history, defragments the members that are up, and disarms NOSPACE.
//
// Every step is idempotent, so an interrupted run is repeated from the start.
package reclaim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/sleep"
)

const (
	// settleInterval is how long the sizes in use must stay level before a compaction counts as finished on all members.
	settleInterval = 500 * time.Millisecond
	// slackBytes is the difference between two databases that their page layout can explain.
	slackBytes = 1 << 20
)

// Cluster is the part of admin.Cluster that Run uses.
type Cluster interface {
	Survey(context.Context) (uint64, admin.Members, error)
	Status(context.Context, admin.Member) (*client.StatusResponse, error)
	Space(context.Context, admin.Member) (*usagepb.SpaceResponse, error)
	Scan(admin.Member) (*usagepb.SpaceResponse, error)
	Alarms(context.Context) ([]*client.AlarmMember, error)
	Compact(ctx context.Context, revision int64) error
	Defragment(context.Context, admin.Member) error
	Disarm(context.Context, *client.AlarmMember) error
}

// reclaimer is one run.
type reclaimer struct {
	*term.Runner
	cluster       Cluster
	keepRevisions int64

	members admin.Members // at the start
	targets admin.Members // those to defragment, the leader last, with their latest status
	space   *usagepb.SpaceResponse
	legacy  bool // a member may be etcd
	failed  admin.Members
	blocked bool // NOSPACE is still raised
}

// Run reclaims all space but that of the current keys and the latest keepRevisions revisions. It fails if that is not enough for
// writes to succeed, or if a member that is up could not be defragmented.
func Run(ctx context.Context, cluster Cluster, runner *term.Runner, keepRevisions int64) error {
	r := &reclaimer{Runner: runner, cluster: cluster, keepRevisions: keepRevisions}
	if err := r.Track(func(p *term.Progress) error { return r.examine(ctx, p) }); err != nil {
		return err
	}
	r.printMembers()
	r.printLargest()
	if done, err := r.Run(ctx, r.plan()); !done {
		return err
	}
	return r.conclude()
}

func (r *reclaimer) examine(ctx context.Context, p *term.Progress) (err error) {
	p.Detail("querying the members")
	if _, r.members, err = r.cluster.Survey(ctx); err != nil {
		return fmt.Errorf("%w; run %s", err, r.Command("status"))
	}
	alarms, err := r.cluster.Alarms(ctx)
	if err != nil {
		return fmt.Errorf("failed to list the alarms: %w", err)
	}
	if len(ofType(alarms, pb.AlarmType_CORRUPT)) > 0 {
		return fmt.Errorf("a CORRUPT alarm blocks compaction; resolve it first, as %s describes", r.Command("status"))
	}
	r.blocked = len(ofType(alarms, pb.AlarmType_NOSPACE)) > 0
	r.targets = r.members.LeaderFirst()
	slices.Reverse(r.targets)
	p.Detail("measuring the keys")
	return r.measure(ctx)
}

func ofType(alarms []*client.AlarmMember, kind pb.AlarmType) []*client.AlarmMember {
	return slices.DeleteFunc(slices.Clone(alarms), func(a *client.AlarmMember) bool { return a.Alarm != kind })
}

func (r *reclaimer) plan() (steps []term.Step) {
	var newest int64
	for _, m := range r.targets {
		newest = max(newest, m.Status.GetHeader().GetRevision())
	}
	if revision := newest - r.keepRevisions; revision > 0 {
		steps = append(steps, term.Step{
			Title:       fmt.Sprintf("Compact the history before revision %d", revision),
			Caution:     "Older versions of all keys are deleted permanently; current keys stay. Watchers that lag behind must re-list.",
			Destructive: true,
			Do:          func(ctx context.Context, p *term.Progress) error { return r.compact(ctx, p, revision) },
		})
	}
	defrag := term.Step{Title: "Defragment " + r.targets.Names(), Do: r.defragment}
	if len(r.targets) > 1 {
		defrag.Title += ", one at a time"
	}
	if r.legacy {
		defrag.Caution, defrag.Destructive = "An etcd member serves no requests while it is defragmented.", true
	}
	return append(steps, defrag, term.Step{Title: "Disarm the NOSPACE alarm if it is raised and there is free space", Do: r.disarm})
}

func (r *reclaimer) compact(ctx context.Context, p *term.Progress, revision int64) error {
	p.Detail("deleting old revisions")
	switch err := r.cluster.Compact(ctx, revision); {
	case errors.Is(err, rpctypes.ErrCompacted):
		p.Printf("It is already compacted.")
	case admin.Transient(err):
		return fmt.Errorf("failed to compact: %w; run this command again", err)
	case err != nil:
		return fmt.Errorf("failed to compact: %w", withRoleHint(err))
	}
	// The other members delete in the background, and no request waits for that.
	for r.refresh(ctx); ; {
		before := r.totalInUse()
		if err := sleep.For(ctx, settleInterval); err != nil {
			return err
		}
		if r.refresh(ctx); r.totalInUse() >= before {
			return nil
		}
	}
}

func withRoleHint(err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return fmt.Errorf("%w; reclaim requires the root role", err)
	}
	return err
}

// refresh updates the status of the targets. One that does not respond keeps its last status.
func (r *reclaimer) refresh(ctx context.Context) {
	for i, m := range r.targets {
		if s, err := r.cluster.Status(ctx, m); err == nil {
			r.targets[i].Status = s
		}
	}
}

func (r *reclaimer) totalInUse() (total int64) {
	for _, m := range r.targets {
		total += m.Status.DbSizeInUse
	}
	return total
}

// defragment continues after a member fails, since the others still need their space.
func (r *reclaimer) defragment(ctx context.Context, p *term.Progress) error {
	for _, m := range r.targets {
		r.defragmentOne(ctx, p, m)
	}
	r.refresh(ctx)
	// All members hold the same data. One that is much larger than another was still compacting.
	for _, m := range r.succeeded() {
		smallest := slices.MinFunc(r.succeeded(), bySize).Status.DbSize
		if m.Status.DbSize > smallest+smallest/4+slackBytes {
			r.defragmentOne(ctx, p, m)
			r.refresh(ctx)
		}
	}
	return ctx.Err()
}

func (r *reclaimer) defragmentOne(ctx context.Context, p *term.Progress, m admin.Member) {
	if ctx.Err() != nil {
		return
	}
	p.Detail("defragmenting %s, %s in use", m.Name(), size(m.Status.DbSizeInUse))
	start := time.Now()
	err := r.cluster.Defragment(ctx, m)
	var after *client.StatusResponse
	if err == nil {
		after, err = r.cluster.Status(ctx, m)
	}
	switch {
	case err == nil:
		p.Printf("%s: from %s to %s in %s", m.Name(), size(m.Status.DbSize), size(after.DbSize), time.Since(start).Round(time.Millisecond))
	case ctx.Err() == nil:
		p.Printf("%s: failed: %v", m.Name(), withRoleHint(err))
		r.failed = append(r.failed, m)
	}
}

func (r *reclaimer) succeeded() admin.Members {
	return r.targets.Where(func(m admin.Member) bool {
		_, failed := r.failed.Find(m.ID())
		return !failed
	})
}

// disarm leaves the alarm alone while a member is full, since the next write would raise it again.
func (r *reclaimer) disarm(ctx context.Context, p *term.Progress) error {
	if _, _, err := r.cluster.Survey(ctx); err != nil { // the leader may have changed, or failed
		return fmt.Errorf("%w; run %s", err, r.Command("status"))
	}
	alarms, err := r.cluster.Alarms(ctx)
	if err != nil {
		return fmt.Errorf("failed to list the alarms: %w", err)
	}
	alarms = ofType(alarms, pb.AlarmType_NOSPACE)
	if r.blocked = len(alarms) > 0; !r.blocked {
		p.Printf("It is not raised.")
		return nil
	}
	if full := r.targets.Where(fills(fullPercent)); len(full) > 0 {
		p.Printf("Not disarmed: there is too little free space on %s.", full.Names())
		return nil
	}
	for _, alarm := range alarms {
		if err := r.cluster.Disarm(ctx, alarm); err != nil {
			return fmt.Errorf("failed to disarm the alarm: %w", withRoleHint(err))
		}
	}
	r.blocked = false
	p.Printf("Disarmed.")
	return nil
}
