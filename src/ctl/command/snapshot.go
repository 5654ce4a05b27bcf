package command

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/vfs"
)

func (a *app) snapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "snapshot <subcommand>",
		Aliases: []string{"s"}, // an unambiguous prefix in etcdctl, which has no status command
		GroupID: groupMaintenance,
		Short:   "Save snapshots",
		Long:    "Save snapshots. To inspect or restore a snapshot, use quoinutl.",
	}
	cmd.AddCommand(a.snapshotSaveCommand())
	return cmd
}

func (a *app) snapshotSaveCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "save <filename>",
		Short: "Save a snapshot of a member's database to a file",
		Long: "Save a snapshot of a member's database to <filename>. To restore it, run\n" +
			"`quoinutl snapshot restore`.\n\n" +
			"The snapshot is downloaded to <filename>.NUMBER.part. It replaces <filename> only once it is complete,\n" +
			"verified against its checksum and synced to disk.\n\n" +
			"Of several endpoints, quoinctl uses the most up-to-date one; etcdctl accepts only one. The command fails\n" +
			"if the member is unreachable for 10 times --dial-timeout. The download has no timeout unless you\n" +
			"pass --command-timeout.\n\n" +
			"The member ID, cluster ID and revision are printed to stderr, with a warning if the member has no\n" +
			"leader or reports errors. The command fails if the member has never had a leader and has no data.",
		Example: cli.Examples(a.Name,
			"snapshot save /backup/$(date +%F).db",
			"snapshot save --endpoints=10.0.0.1:2379 backup.db",
			"snapshot save --command-timeout=1h backup.db"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("snapshot save expects one argument <filename>")
			}
			if _, err := a.setup(cmd, false); err != nil {
				return err
			}
			ctx, cancel := a.Interruptible(a.ctx)
			defer cancel()
			if cmd.Flags().Changed("command-timeout") {
				ctx, cancel = context.WithTimeout(ctx, a.flags.commandTimeout)
				defer cancel()
			}
			return a.saveSnapshot(ctx, args[0])
		},
	}
}

func (a *app) saveSnapshot(ctx context.Context, path string) error {
	cfg, err := a.clientConfig()
	if err != nil {
		return err
	}
	if len(cfg.Endpoints) > 1 && a.Name == etcdctlName {
		return cli.Exit(cli.Interrupted, fmt.Errorf("snapshot must be requested to one selected node, not multiple %v", cfg.Endpoints))
	}
	if len(cfg.Endpoints) > 1 {
		source, err := snapshotSource(ctx, cfg)
		if err != nil {
			return cli.Exit(cli.Interrupted, err)
		}
		cfg.Endpoints = []string{source}
	}
	c, err := dial(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	d := &download{ctx: ctx, c: c, connectTimeout: max(maxDialTimeouts*a.flags.dialTimeout, 2*time.Second)}
	defer d.Close()
	line := term.StartProgress(a.Stderr, d.describe)
	defer a.reportStalls(c, line, false)()
	target := path
	dir := filepath.Dir(path)
	if file, err := filepath.EvalSymlinks(path); err == nil && (dir == "/dev" || dir == "/dev/fd") { // root could replace /dev/stdout itself
		target = file
	}
	_, err = vfs.Save(vfs.OS(), target, d)
	line.Stop()
	switch {
	case err != nil && ctx.Err() == context.Canceled:
		return cli.Exit(cli.Interrupted, fmt.Errorf("interrupted: %s was not changed", path))
	case err != nil:
		return cli.Exit(cli.Interrupted, requestError(err))
	}
	d.origin.print(a.Stderr) // scripts compare stdout with etcdctl's
	plain.Fprintf(a.Stdout, "Snapshot saved at %s\n", path)
	if d.version != "" {
		plain.Fprintf(a.Stdout, "Server version %s\n", d.version)
	}
	return nil
}

// maxDialTimeouts is how long snapshot save waits for an unreachable member, as a multiple of --dial-timeout. Without a limit, a
// nightly backup script would hang forever.
const maxDialTimeouts = 10

// download reads a snapshot. It sends the request on the first Read, after the output file has been created.
type download struct {
	ctx            context.Context
	c              *client.Client
	connectTimeout time.Duration // how long to wait for an unreachable member
	version        string
	origin         snapshotOrigin
	body           io.ReadCloser

	bytes atomic.Int64 // received so far
}

func (d *download) Read(p []byte) (int, error) {
	if d.body == nil {
		ctx, giveUp := context.WithCancelCause(d.ctx)
		timer := time.AfterFunc(d.connectTimeout, func() {
			if err := d.c.Unreachable(); err != nil {
				giveUp(err)
			}
		})
		resp, err := d.open(ctx)
		timer.Stop()
		if err != nil {
			if why := context.Cause(ctx); why != nil && d.ctx.Err() == nil {
				err = why
			}
			giveUp(nil)
			return 0, err
		}
		d.body, d.version = resp.Snapshot, resp.Version
	}
	n, err := d.body.Read(p)
	d.bytes.Add(int64(n))
	return n, err
}

func (d *download) open(ctx context.Context) (*client.SnapshotResponse, error) {
	if err := d.origin.check(ctx, d.c); err != nil {
		return nil, err
	}
	if d.origin.err != nil && ctx.Err() != nil {
		return nil, d.origin.err // it says why the member is unreachable
	}
	resp, err := d.c.SnapshotWithVersion(ctx)
	if err == nil {
		d.origin.opened(ctx, d.c)
	}
	return resp, err
}

func (d *download) Close() error {
	if d.body == nil {
		return nil
	}
	return d.body.Close()
}

// describe returns the progress text: the bytes received and the transfer rate.
func (d *download) describe(elapsed time.Duration) string {
	received := d.bytes.Load()
	perSecond := uint64(float64(received) / elapsed.Seconds())
	return fmt.Sprintf("saving the snapshot: %s, %s/s", human.Bytes(uint64(received)), human.Bytes(perSecond))
}
