package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/scratch"
	"quoin.dev/ctl/internal/term"
)

// Options of a rehearsal.
type Options struct {
	Programs scratch.Programs
	// ScratchDir receives the private directory with the copy.
	ScratchDir string
	// AllowV2Keys makes v2 keys a warning instead of a failure.
	AllowV2Keys bool
	// User and Password are tried on the copy too, if they are set.
	User, Password string
	// Timeout bounds each request, except for the snapshot.
	Timeout time.Duration
	// Shell writes the suggested commands.
	Shell term.Shell
}

// Rehearsal is the result of Rehearse. Only a ready one has a method, steps and a way back.
type Rehearsal struct {
	Ready        bool     `json:"ready"`
	QuoinVersion string   `json:"quoin_version"`
	Members      []Member `json:"members"`
	Checks       []Check  `json:"checks"`
	// Revision is that of the snapshot, or 0.
	Revision int64    `json:"revision"`
	Method   method   `json:"method"`
	Order    []string `json:"order"`
	Steps    []string `json:"steps"`
	Rollback []string `json:"rollback"`
}

// Check is one finding. Several may have the same name.
type Check struct {
	Name   string  `json:"name"`
	Result outcome `json:"result"`
	Detail string  `json:"detail"`
}

type outcome string

const (
	passed  outcome = "ok"
	warning outcome = "warning"
	unknown outcome = "unknown"
	failed  outcome = "failed"
)

type rehearser struct {
	Options
	runner  *term.Runner
	members admin.Members
	result  Rehearsal
	failed  bool
	v2      outcome
	auth    bool     // authentication is enabled
	lost    []string // what stops working after a rollback
}

// Rehearse checks whether the cluster can migrate, tries quoin on a copy of its data, and prints the steps. It changes nothing in
// the cluster. The error is nil only if the migration can start. The result is nil if the rehearsal reached no verdict.
func Rehearse(ctx context.Context, cluster *admin.Cluster, runner *term.Runner, o Options) (*Rehearsal, error) {
	r := &rehearser{Options: o, runner: runner}
	runner.Printf("Checking the cluster")
	if err := runner.Track(func(p *term.Progress) error { return r.checkCluster(ctx, cluster, p) }); err != nil {
		return nil, explainDenial(err)
	}
	if !r.failed {
		source := r.source()
		runner.Printf("Trying quoin %s on a snapshot of %s", o.Programs.Version, source.Name())
		err := cluster.With(ctx, source, func(ctx context.Context, live *client.Client) error {
			return runner.Track(func(p *term.Progress) error {
				if err := r.checkData(ctx, live, source.Status.DbSize, p); err != nil {
					return err
				}
				p.Detail("probing what etcd allows")
				var checks []Check
				checks, r.lost = checkClients(r.witnesses(ctx, cluster), r.auth)
				r.record(p, checks...)
				r.record(p, checkPermissions(r.members, r.auth)...)
				return ctx.Err()
			})
		})
		if err != nil {
			return nil, explainDenial(err)
		}
	}
	if r.failed {
		return &r.result, errors.New("do not start the migration; resolve the failed checks, then rehearse again")
	}
	r.result.Ready = true
	r.plan()
	r.printPlan()
	return &r.result, nil
}

func (r *rehearser) checkCluster(ctx context.Context, cluster *admin.Cluster, p *term.Progress) error {
	facts, err := cluster.Facts()
	if err != nil {
		return err
	}
	facts.Command = func(endpoint string, exact bool, args ...string) string {
		if exact {
			return r.Shell.Line([]string{endpoint}, args...)
		}
		return r.Shell.Line(nil, args...)
	}
	report := diagnosis.Judge(facts)
	if len(facts.Members) == 0 {
		return fmt.Errorf("cannot query the cluster: %s", strings.Join(report.Reasons, " "))
	}
	for _, m := range facts.Members {
		r.members = append(r.members, admin.Member{Member: m})
	}
	r.result = Rehearsal{QuoinVersion: r.Programs.Version, Members: describe(r.members), Order: []string{}, Steps: []string{}, Rollback: []string{}}
	r.record(p, checkVersions(r.members), checkMembers(r.members), checkAlarms(facts))
	r.record(p, checkHealth(report)...)
	v2 := checkV2(r.members, r.AllowV2Keys, func(m admin.Member) ([]byte, error) { return cluster.Page(ctx, m, "/v2/keys/") })
	r.v2 = v2.Result
	r.record(p, v2)
	fetchV2Auth := func(m admin.Member) ([]byte, error) { return cluster.Page(ctx, m, "/v2/auth/enable") }
	r.record(p, checkV2Auth(r.members, fetchV2Auth)...)
	return ctx.Err()
}

func (r *rehearser) record(p *term.Progress, checks ...Check) {
	for _, c := range checks {
		r.result.Checks, r.failed = append(r.result.Checks, c), r.failed || c.Result == failed
		p.Printf("%-8s %-9s %s", c.Result, c.Name, c.Detail)
	}
}

// source chooses the member to read from: one that still runs etcd, and not the leader, if possible.
func (r *rehearser) source() admin.Member {
	voters := r.members.LeaderFirst()
	if old := voters.Where(needsSwitch); len(old) > 0 {
		voters = old
	}
	return voters[len(voters)-1]
}
