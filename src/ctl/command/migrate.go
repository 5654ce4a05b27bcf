package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/migrate"
	"quoin.dev/ctl/internal/operate/scratch"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
)

// minRehearsalTimeout allows for a page of large values or a long list of leases from a busy member.
const minRehearsalTimeout = time.Minute

func (a *app) migrateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "migrate <subcommand>",
		GroupID: groupMaintenance,
		Short:   "Rehearse and finalize a migration from etcd",
		Long:    "Rehearse and finalize a migration from etcd to quoin.",
	}
	cmd.AddCommand(cli.NotInEtcd(a.migrateRehearseCommand()), cli.NotInEtcd(a.migrateFinalizeCommand()))
	return cmd
}

func (a *app) migrateRehearseCommand() *cobra.Command {
	var o migrate.Options
	cmd := &cobra.Command{
		Use:   "rehearse",
		Short: "Try quoin on a copy of an etcd cluster, and print the migration steps",
		Long: "Check the versions, members, alarms and v2 keys of an etcd 3.4 to 3.7 cluster. Then start quoin on a snapshot, compare\n" +
			"keys, leases, users and roles, and print the steps and the way back. The cluster is not changed, and may stay in use.\n" +
			"Warnings list what this release of etcd may allow and quoin refuses, each with its remedy.\n" +
			fmt.Sprintf("TTLs are compared for up to %d leases, and of the passwords only your own.\n\n", migrate.MaxTTLs) +
			"The command needs quoin and quoinutl next to this binary or in PATH, disk space for twice the database, and as much\n" +
			"memory as a member. With authentication enabled, it requires the root role. Other users cannot read the copy, and it\n" +
			"is deleted at the end.\n\n" +
			"The exit code is 0 only if the migration can start.",
		Example: cli.Examples(a.Name, "migrate rehearse", "migrate rehearse --scratch-dir=/srv --write-out=json"),
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			defer a.surviveTerminal()()
			return runbookWithResult(a, cmd, runbookFlags{}, func(ctx context.Context, c *admin.Cluster, r *term.Runner) (*migrate.Rehearsal, error) {
				self, err := os.Executable()
				if err == nil {
					o.Programs, err = scratch.Find(ctx, filepath.Dir(self))
				}
				if err != nil {
					return nil, err
				}
				o.ScratchDir, o.Timeout = cmp.Or(o.ScratchDir, defaultScratchDir()), max(a.flags.commandTimeout, minRehearsalTimeout)
				o.User, o.Password, o.Shell = a.lastConfig.Username, a.lastConfig.Password, a.shell(cmd, a.lastConfig)
				return migrate.Rehearse(ctx, c, r, o)
			})
		},
	}
	cmd.Flags().StringVar(&o.ScratchDir, "scratch-dir", "", "where to keep the copy (default: $TMPDIR, or /var/tmp on Linux)")
	cmd.Flags().BoolVar(&o.AllowV2Keys, "allow-v2-keys", false, "plan to export v2 keys instead of failing")
	return cmd
}

// defaultScratchDir avoids /tmp, which may take its space from the memory of a member on this machine.
func defaultScratchDir() string {
	if _, err := os.Stat("/var/tmp"); err == nil && runtime.GOOS == "linux" {
		return cmp.Or(os.Getenv("TMPDIR"), "/var/tmp")
	}
	return os.TempDir()
}

// surviveTerminal lets a command clean up when its terminal or its pipe is closed. SIGHUP then interrupts it, except under nohup,
// and a write to the pipe fails instead of ending the process.
func (a *app) surviveTerminal() (restore func()) {
	pipe, stop := make(chan os.Signal, 1), func() {}
	signal.Notify(pipe, syscall.SIGPIPE)
	parent := a.ctx
	if !signal.Ignored(syscall.SIGHUP) {
		a.ctx, stop = signal.NotifyContext(parent, syscall.SIGHUP)
	}
	return func() {
		signal.Stop(pipe)
		stop()
		a.ctx = parent
	}
}

func (a *app) migrateFinalizeCommand() *cobra.Command {
	var f runbookFlags
	cmd := &cobra.Command{
		Use:   "finalize",
		Short: "Raise the cluster version and give up the rollback to the old etcd",
		Long: "A cluster that came from etcd 3.4 or 3.5, or from 3.6 with --hold-cluster-version, keeps its version so that the old\n" +
			"etcd still starts on its data. This command raises the version, which ends that. All members must be up, and none\n" +
			"may run the old etcd. A cluster that is already finalized stays unchanged.\n\n" + runbookHelp,
		Example: cli.Examples(a.Name, "migrate finalize --dry-run", "migrate finalize", "migrate finalize --yes --write-out=json"),
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runbookWithResult(a, cmd, f, func(ctx context.Context, cluster *admin.Cluster, r *term.Runner) (*migrate.Finalization, error) {
				return migrate.Finalize(ctx, cluster, r)
			})
		},
	}
	f.register(cmd)
	return cmd
}
