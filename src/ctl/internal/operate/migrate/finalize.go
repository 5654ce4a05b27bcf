package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/sleep"
)

const (
	confirmTimeout = time.Minute
	pollInterval   = 200 * time.Millisecond
)

// Finalizer is the part of admin.Cluster that Finalize uses.
type Finalizer interface {
	Survey(context.Context) (uint64, admin.Members, error)
	Finalize(context.Context, admin.Member, client.DowngradeAction) (string, error)
}

// Finalization is the result of Finalize.
type Finalization struct {
	// Finalized is false only after a dry run. Changed is also false if the cluster was finalized before.
	Finalized      bool     `json:"finalized"`
	Changed        bool     `json:"changed"`
	ClusterVersion string   `json:"cluster_version"`
	Members        []Member `json:"members"`
}

// Finalize raises a held cluster version, and waits until every member has the new one.
func Finalize(ctx context.Context, cluster Finalizer, r *term.Runner) (*Finalization, error) {
	_, members, err := cluster.Survey(ctx)
	if err != nil {
		return nil, err
	}
	via, from, err := validate(ctx, cluster, members)
	if err != nil {
		return nil, explainDenial(err)
	}
	result := &Finalization{ClusterVersion: from.String(), Members: describe(members)}
	to := diagnosis.EtcdVersion{Minor: diagnosis.CurrentEtcdVersion.Minor}
	if from.Minor >= to.Minor {
		if err := r.Track(func(p *term.Progress) error { return confirm(ctx, cluster, p) }); err != nil {
			return nil, err
		}
		r.Printf("The cluster version is already %s; there is nothing to finalize.", from.Series())
		result.Finalized = true
		return result, nil
	}
	r.Printf("The cluster version is %s. Members: %s.", from.Series(), withSoftware(members))
	caution := fmt.Sprintf("This cannot be undone: etcd %s will no longer start on the data directories or join the cluster.", from.Series())
	if !from.Before(to.Minor - 1) {
		caution = fmt.Sprintf("etcd %s will then start on the data directories only after %s.",
			from.Series(), r.Command("downgrade enable %s", from.Series()))
	}
	done, err := r.Run(ctx, []term.Step{{
		Title: fmt.Sprintf("Raise the cluster version from %s to %s", from.Series(), to.Series()), Caution: caution, Destructive: true,
		Do: func(ctx context.Context, _ *term.Progress) error {
			_, err := cluster.Finalize(ctx, via, client.DowngradeEnable)
			if admin.Transient(err) {
				return fmt.Errorf("the version may have been raised, so run the same command again: %w", err)
			}
			return err
		},
	}, {
		Title: "Confirm that every member has the new version",
		Do:    func(ctx context.Context, p *term.Progress) error { return confirm(ctx, cluster, p) },
	}})
	if err != nil {
		return nil, err
	}
	if done {
		r.Printf("The migration is finalized: every member has cluster version %s.", to.Series())
		result.Finalized, result.Changed, result.ClusterVersion = true, true, to.String()
	}
	return result, nil
}

// validate returns the cluster version and a member that can raise it.
func validate(ctx context.Context, cluster Finalizer, members admin.Members) (via admin.Member, from diagnosis.EtcdVersion, err error) {
	if older := members.Where(func(m admin.Member) bool { return versionOf(m).Before(diagnosis.CurrentEtcdVersion.Minor) }); len(older) > 0 {
		return via, from, fmt.Errorf("cannot finalize the migration: first switch %s to quoin", withSoftware(older))
	}
	for _, m := range members.LeaderFirst() {
		if version, err := cluster.Finalize(ctx, m, client.DowngradeValidate); !errors.Is(err, probe.ErrUnsupported) {
			return m, diagnosis.ParseEtcdVersion(version), err
		}
	}
	if len(members.Where(lacksVersion)) == 0 {
		return via, diagnosis.EtcdVersion{Minor: diagnosis.CurrentEtcdVersion.Minor}, nil
	}
	return via, from, errors.New("no reachable voting member holds the cluster version; it rises on its own once all members are up, " +
		"unless a downgrade is in progress")
}

// lacksVersion reports whether a member is not known to have the new cluster version. etcd shows it only as its storage version.
func lacksVersion(m admin.Member) bool {
	return diagnosis.ParseEtcdVersion(cmp.Or(m.Software.ClusterVersion, m.Status.GetStorageVersion())).Minor < diagnosis.CurrentEtcdVersion.Minor
}

func confirm(ctx context.Context, cluster Finalizer, p *term.Progress) error {
	for deadline := time.Now().Add(confirmTimeout); ; {
		_, members, err := cluster.Survey(ctx)
		if behind := members.Where(lacksVersion); len(behind) > 0 {
			err = fmt.Errorf("no confirmation from %s", behind.Names())
		}
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the migration is finalized, but not confirmed (%w); check the cluster's status, then run the same command again", err)
		}
		p.Detail("%v", err)
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
	}
}
