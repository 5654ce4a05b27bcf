package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/client/mirror"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// mirrorTick is how often make-mirror prints how much it has copied.
const mirrorTick = 30 * time.Second

type mirrorFlags struct {
	prefix       string
	destPrefix   string
	noDestPrefix bool
	rev          int64
	maxTxnOps    uint

	dest         globalFlags // only the TLS flags are set
	destUser     string
	destPassword string
}

func (f *mirrorFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.prefix, "prefix", "", "mirror only the keys with this prefix (default: all keys)")
	fs.StringVar(&f.destPrefix, "dest-prefix", "", "replace --prefix with this prefix in the destination keys")
	fs.BoolVar(&f.noDestPrefix, "no-dest-prefix", false, "strip --prefix from the destination keys")
	fs.Int64Var(&f.rev, "rev", 0, "skip the initial copy and mirror the changes starting at this revision")
	fs.UintVar(&f.maxTxnOps, "max-txn-ops", 128, "maximum operations per transaction; must not exceed the destination's --max-txn-ops")

	fs.StringVar(&f.dest.certFile, "dest-cert", "", "client certificate file (PEM) for the destination; requires --dest-key")
	fs.StringVar(&f.dest.keyFile, "dest-key", "", "private key file (PEM) for --dest-cert")
	fs.StringVar(&f.dest.caFile, "dest-cacert", "", "CA certificate file (PEM) for verifying the destination")
	fs.BoolVar(&f.dest.insecureTransport, "dest-insecure-transport", true,
		"connect to the destination without TLS unless a TLS flag or an https endpoint is given; false requires TLS")
	fs.StringVar(&f.destUser, "dest-user", "",
		"authenticate to the destination as name or name:password; prompts for the password if none is given")
	fs.StringVar(&f.destPassword, "dest-password", "", "password for --dest-user; --dest-user must then be just the name")
}

func (a *app) makeMirrorCommand() *cobra.Command {
	var f mirrorFlags
	cmd := &cobra.Command{
		Use:     "make-mirror [options] <destination>",
		GroupID: groupUtility,
		Short:   "Continuously mirror keys to another cluster",
		Long: "Copy the keys from the cluster at --endpoints to the cluster at <destination>, then mirror every\n" +
			"change until interrupted. The number of keys and changes copied is printed every 30 seconds.\n\n" +
			"Changes are applied in order, and each source transaction is applied as one transaction, up to\n" +
			"--max-txn-ops operations. If either cluster becomes unreachable, mirroring resumes where it left off\n" +
			"when the cluster is back. If one was restored, wiped or replaced, the command fails or warns.\n\n" +
			"Both clusters are compared in the background, at the start, after interruptions and at least daily.\n" +
			"Differences are reported on stderr. This needs read permission in the destination.\n\n" +
			"On a slow link to the destination, raise --keepalive-timeout to cover sending one transaction.\n\n" +
			"Keys that exist only in the destination are not deleted. Leases are not copied, but when a lease\n" +
			"expires in the source, its keys are deleted in the destination too.",
		Example: cli.Examples(a.Name,
			"make-mirror 10.1.0.1:2379",
			"make-mirror --prefix=app/ --dest-prefix=copy/app/ 10.1.0.1:2379",
			"make-mirror --rev=4711 10.1.0.1:2379",
			"make-mirror --dest-cacert=ca.pem --dest-user=backup https://10.1.0.1:2379"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("make-mirror takes one destination argument")
			}
			if f.destPrefix != "" && f.noDestPrefix {
				return cli.BadArgs("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one")
			}
			if _, err := a.setup(cmd, false); err != nil {
				return err
			}
			return a.makeMirror(f, args[0])
		},
	}
	f.register(cmd.Flags())
	return cmd
}

func (a *app) makeMirror(f mirrorFlags, destination string) error {
	cfg, err := a.destinationConfig(f, destination)
	if err != nil {
		return err
	}
	to, err := dial(cfg)
	if err != nil {
		return err
	}
	defer to.Close()
	from, err := a.connect()
	if err != nil {
		return err
	}
	defer from.Close()

	var line *term.ProgressLine
	m := &mirror.Mirror{
		Source: from, Destination: to,
		Prefix: f.prefix, DestinationPrefix: f.destinationPrefix(),
		Revision: max(f.rev-1, 0), MaxTxnOps: int(f.maxTxnOps),
		Report: func(text string) { line.Print(a.Stderr, text) },
	}
	line = term.StartProgress(a.Stderr, func(time.Duration) string { return fmt.Sprintf("%d keys and changes copied", m.Copied()) })
	defer line.Stop()
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	go a.printCopied(ctx, m)
	if err := m.Run(ctx); err != nil {
		return failed(err)
	}
	return cli.Exit(cli.Failure, errors.New("mirroring stopped"))
}

func (a *app) printCopied(ctx context.Context, m *mirror.Mirror) {
	for tick := time.NewTicker(mirrorTick); ; {
		select {
		case <-tick.C:
			plain.Fprintln(a.Stdout, m.Copied())
		case <-ctx.Done():
			tick.Stop()
			return
		}
	}
}

// destinationPrefix returns the key prefix at the destination, which defaults to the source prefix.
func (f *mirrorFlags) destinationPrefix() string {
	if f.destPrefix == "" && !f.noDestPrefix {
		return f.prefix
	}
	return f.destPrefix
}

// destinationConfig returns the client config for the destination. Timeouts and size limits are shared with the source.
func (a *app) destinationConfig(f mirrorFlags, destination string) (cfg client.Config, err error) {
	cfg = a.commonConfig()
	cfg.Endpoints = splitList(destination)
	if err = f.dest.configureTLS(&cfg); err != nil {
		return cfg, cli.Exit(cli.BadArguments, err)
	}
	cfg.Username, cfg.Password, err = a.splitUser(f.destUser, f.destPassword, "Destination Password: ")
	return cfg, err
}
