package command

import (
	"bufio"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
	"quoin.dev/utl/internal/recovery"
)

// recoverLockWait replaces the default of --timeout. A running member never releases its lock, and the operator is in a hurry.
const recoverLockWait = 2 * time.Second

// pauseLockWait is how long a member may take to stop for --pause.
const pauseLockWait = 15 * time.Second

// recoverFlags are the flags of the recover command.
type recoverFlags struct {
	dataDirs, walDirs, compare []string
	copyDir                    string
	noCopy, dryRun, yes, pause bool
}

func (a *app) recoverCommand() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR [options]",
		Short: "Recover from a lost quorum: make a stopped survivor a cluster of one",
		Long: "Recover from a permanently lost quorum. Keep a copy of a stopped survivor's data, remove all other members\n" +
			"from its cluster, and print the next steps. The member then starts with its usual settings, as quoin or\n" +
			"as etcd; there is no flag to set or remove. Writes that only the lost members had are lost.\n" +
			"So the revision is raised and earlier revisions are marked compacted, and watchers re-list.\n\n" +
			"If several members survive, stop them all and recover only the one with the most data. Repeat --data-dir\n" +
			"for those on this machine. For the others, pass the positions that --dry-run prints there to --compare.\n\n" +
			"On a terminal, the command asks before it changes anything. It can be repeated after an interruption.\n" +
			"To undo it, put the copy's member directory back; with --wal-dir, also move member/wal there.",
		Example: cli.Examples(a.Name,
			"recover --data-dir /var/lib/quoin/default.etcd",
			"recover --data-dir /var/lib/etcd --wal-dir /wal/etcd --dry-run",
			"recover --data-dir /var/lib/etcd --compare node2=5/1042",
			"recover --data-dir /var/lib/quoin/data --pause",
			"recover --data-dir /mnt/disk1/etcd --data-dir /mnt/disk2/etcd --copy-dir /backup/etcd"),
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("timeout") {
				if a.lockWait = recoverLockWait; f.pause {
					a.lockWait = pauseLockWait
				}
			}
			return a.recover(f)
		},
	}
	fs := cmd.Flags()
	fs.StringArrayVar(&f.dataDirs, "data-dir", nil, "a survivor's data directory; repeat it to choose the one with the most data (required)")
	fs.StringArrayVar(&f.walDirs, "wal-dir", nil, `its WAL directory, once for each --data-dir (default, or "": member/wal in --data-dir)`)
	fs.StringSliceVar(&f.compare, "compare", nil, "survivors on other machines, as NAME=TERM/INDEX; the command refuses if one is the better choice")
	fs.StringVar(&f.copyDir, "copy-dir", "", "directory to create for the copy (default: before-recover-TIME in --data-dir)")
	fs.BoolVar(&f.noCopy, "no-copy", false, "do not keep a copy")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only print the survivors and the plan")
	fs.BoolVar(&f.pause, "pause", false, "pause a member that runs with --initial-cluster-state=auto until the command ends, as in a container")
	fs.BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// options checks the flags and converts them.
func (f recoverFlags) options() (o recovery.Options, err error) {
	switch {
	case len(f.dataDirs) == 0:
		return o, cli.BadArgs("--data-dir is required; for the systemd service, it is ETCD_DATA_DIR in /etc/default/quoin")
	case len(f.walDirs) > 0 && len(f.walDirs) != len(f.dataDirs):
		return o, cli.BadArgs(`specify --wal-dir once for each --data-dir, in the same order; "" is the default`)
	case f.noCopy && f.copyDir != "":
		return o, cli.BadArgs("--copy-dir and --no-copy exclude each other")
	}
	o.CopyDir, o.NoCopy, o.Pause = f.copyDir, f.noCopy, f.pause
	for i, data := range f.dataDirs {
		if data == "" {
			return o, cli.BadArgs("--data-dir must not be empty")
		}
		o.Dirs = append(o.Dirs, recovery.Dir{Data: data})
		if len(f.walDirs) > 0 {
			o.Dirs[i].WAL = f.walDirs[i]
		}
	}
	for _, text := range f.compare {
		remote, err := recovery.ParseRemote(text)
		if err != nil {
			return o, cli.BadArgs("--compare: " + err.Error())
		}
		o.Remotes = append(o.Remotes, remote)
	}
	return o, nil
}

func (a *app) recover(f recoverFlags) error {
	if a.writeOut != "simple" && a.writeOut != "json" {
		return cli.Exit(cli.BadFeature, fmt.Errorf("recover does not support the output format %q; use simple or json", a.writeOut))
	}
	o, err := f.options()
	if err != nil {
		return err
	}
	o.Now, o.LockWait, o.Logger, o.Progress = time.Now(), a.fileOptions().LockWait, a.logger, a.progress
	r, err := recovery.Prepare(o)
	if err != nil {
		return cli.Failed(err)
	}
	defer r.Close()
	text := a.Stdout
	if a.writeOut == "json" {
		text = a.Stderr
		defer r.Report.WriteJSON(a.Stdout) //nolint:errcheck // Run reports failed writes
	}
	r.Report.WritePlan(text)
	switch {
	case r.Refusal() != nil:
		return cli.Failed(r.Refusal())
	case r.Report.Needless:
	case f.dryRun:
		plain.Fprintf(text, "\nThis was a dry run: nothing was changed.\n")
		return nil
	case !f.yes && !a.confirm(fmt.Sprintf("Force a new cluster from %s?", r.Report.Survivors[0].Name)):
		return cli.Failed(errors.New("canceled: nothing was changed"))
	}
	ctx, stop := a.interruptible()
	defer stop()
	if err := r.Run(ctx); err != nil {
		return cli.Failed(err)
	}
	r.Report.WriteNextSteps(text)
	return nil
}

// confirm asks a question on the terminal. Without a terminal it returns true.
func (a *app) confirm(question string) bool {
	if a.Terminal == nil {
		return true
	}
	plain.Fprintf(a.Stderr, "\n%s [y/N] ", question)
	line, _ := bufio.NewReader(a.Terminal).ReadString('\n') // the end of the input means no
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes"
}
