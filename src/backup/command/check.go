package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/backup/internal/agent"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/rebuild"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

type checkFlags struct {
	selection selectionFlags
	cluster   clusterFlags
	tempDir   string
	all       bool
}

func (a *app) checkCommand() *cobra.Command {
	f := checkFlags{selection: selectionFlags{newestWillDo: true}}
	cmd := &cobra.Command{
		Use:   "check --from URL",
		Short: "Verify that a backup can be restored",
		Long: "Restores a backup to a temporary directory, by default the newest state, and exits with 1 if that fails. The outcome is\n" +
			"recorded in the destination.\n\n" +
			"The cluster's hash was recorded with each full copy. To compare the hash of another revision, set --endpoints.",
		Example: cli.Examples(program,
			"check --from s3://backups/prod",
			"check --from s3://backups/prod --endpoints 127.0.0.1:2379",
			"check --from /var/backups/quoin --all"),
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.all {
				return a.checkAll(cmd.Context(), &f)
			}
			j, _, err := a.job(cmd.Context(), &f.selection)
			if err != nil {
				return err
			}
			return a.check(cmd.Context(), &f, j)
		},
	}
	f.selection.define(cmd.Flags())
	f.cluster.define(cmd.Flags())
	defineTempDir(cmd.Flags(), &f.tempDir)
	cmd.Flags().BoolVar(&f.all, "all", false, "check every full copy, with its increments up to the next one")
	return cmd
}

func (a *app) check(ctx context.Context, f *checkFlags, j *rebuild.Job) error {
	if j.Hash == nil && len(f.cluster.endpoints) > 0 {
		cfg, err := a.clientConfig(&f.cluster)
		if err != nil {
			return err
		}
		j.Hash, err = (&agent.Agent{Cluster: cfg, Archive: j.Archive, Log: zap.NewNop()}).ClusterHash(ctx, j.Plan)
		if err != nil && f.cluster.set.Changed("endpoints") && !f.all {
			return fmt.Errorf("%w; omit --endpoints to check without the cluster's hash", err)
		}
		if err != nil { // the variables stay set when the cluster is lost
			a.log.Warn("the cluster's hash is not available for comparison", zap.Int64("revision", j.Plan.Revision), zap.Error(err))
		}
	}
	v, err := j.Verify(ctx, cmp.Or(f.tempDir, rebuild.DefaultWorkDir()))
	if err != nil {
		return err
	}
	if err := j.Archive.Record(ctx, j.Plan.Timeline.ID, v); err != nil {
		a.log.Warn("failed to record the verification", zap.Error(err))
	}
	if v.Error != "" {
		return errors.New(v.Error)
	}
	plain.Fprintf(a.Stdout, "Checked %s: %s.\n", describe(j), (&verification{Compared: v.Compared}).outcome())
	return nil
}

func (a *app) checkAll(ctx context.Context, f *checkFlags) error {
	if f.selection.Selection != (catalog.Selection{}) {
		return cli.Usagef("--all cannot be combined with --at, --revision, --copy or --timeline")
	}
	arc, cat, err := f.selection.load(ctx)
	if err != nil {
		return err
	}
	checked, failed := 0, 0
	for _, t := range cat {
		head, reach := t.Head(), t.Reaches()
		for i, c := range t.Copies {
			revision := head.Last
			if i+1 < len(t.Copies) {
				revision = min(reach(c).Last, t.Copies[i+1].Last)
			}
			p, err := t.Plan(c, revision)
			if err == nil {
				err = a.check(ctx, f, a.jobFor(arc, p))
			}
			if checked++; ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil && !errors.Is(err, rebuild.ErrExpired) {
				failed++
				plain.Fprintf(a.Stdout, "FAILED %s: %v\n", c.ID(), err)
			}
		}
	}
	switch {
	case checked == 0:
		return fmt.Errorf("%s: %w", arc.Store, catalog.ErrEmpty)
	case failed > 0:
		return fmt.Errorf("%d of %d checks failed", failed, checked)
	}
	return nil
}
