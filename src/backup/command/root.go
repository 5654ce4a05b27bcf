// Package command implements the quoin-backup command line.
package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/api/version"
	"quoin.dev/backup/internal/keyring"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/pkg/logutil"
	"quoin.dev/pkg/plain"
)

const program = "quoin-backup"

// exitUsage is the exit code after a mistake in the command line or the variables.
const exitUsage cli.Code = 2

// Process holds the arguments, environment and output streams of a run. The object stores read their credentials from the real
// environment, which is also searched for the names of unknown variables.
type Process struct {
	// Args are the arguments without the program name.
	Args           []string
	Getenv         func(name string) string
	Stdout, Stderr io.Writer
	// Stdin ends the lend command when it is closed. Nil means os.Stdin.
	Stdin io.Reader
}

// app is one run of the program.
type app struct {
	Process
	log     *zap.Logger
	unknown []unknownVariable
}

// Run executes one command line. It returns the exit code: 0, 1 after a failure, or 2 if the command line is wrong.
func Run(ctx context.Context, p Process) int {
	out := &human.ErrWriter{To: p.Stdout}
	p.Stdout = out
	a := &app{Process: p, log: newLogger(p.Stderr)}
	root := a.rootCommand(program)
	root.SetIn(p.Stdin)
	inputflag.Each(root, flagReader.Wrap)
	cli.FailByDefault(root)
	frame := cli.Program{
		Stdout: out, Stderr: p.Stderr,
		UsageCode: exitUsage, OutputCode: cli.Failure,
		Explain: func(err error) string {
			if ctx.Err() != nil && errors.Is(err, context.Canceled) {
				err = fmt.Errorf("interrupted: %w", err)
			}
			return cli.Explain(err)
		},
	}
	return frame.Report(frame.Execute(ctx, root, p.Args))
}

// Manual returns the command tree for generating manuals. The caller must not execute it.
func Manual(name string) *cobra.Command { return new(app).rootCommand(name) }

func (a *app) rootCommand(name string) *cobra.Command {
	root := &cobra.Command{
		Use:   name,
		Short: "Back up a cluster, verify the backups and restore them",
		Long: "Backs up a quoin or etcd cluster, verifies the backups and restores any revision from them.\n\n" +
			"A destination is a directory, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or azblob://CONTAINER/PREFIX. For other S3-compatible\n" +
			"stores, add ?endpoint=https://HOST:PORT. S3 URLs also take region=REGION, addressing=virtual|path, sse=AES256|aws:kms|aws:kms:dsse\n" +
			"and sse-kms-key-id=KEY. Credentials come from each provider's usual variables, files and roles.",
		Example: cli.Examples(program, "run --to s3://backups/prod --keep 7d:1h,90d:1d", "list --from s3://backups/prod",
			"restore --from s3://backups/prod --data-dir /var/lib/etcd"),
		Version: version.Product,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.reportUnknownVariables(cmd.Root())
			return a.loadEnv(cmd.Flags())
		},
	}
	root.AddCommand(a.runCommand(), a.onceCommand(), a.listCommand(), a.checkCommand(), a.restoreCommand(), a.fetchCommand(), a.keygenCommand(),
		a.lendCommand(),
		&cobra.Command{
			Use: "version", Short: "Print the version", Example: cli.Examples(program, "version"), Args: cobra.NoArgs,
			Run: func(*cobra.Command, []string) { plain.Fprintf(a.Stdout, "%s version: %s\n", program, version.Product) },
		})
	root.SetOut(a.Stdout) // the completion command remembers it
	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.RunE = func(*cobra.Command, []string) error {
		return cli.Usagef("specify a shell: bash, zsh, fish or powershell")
	}
	return root
}

func (a *app) keygenCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "keygen FILE",
		Short:   "Create a key for encrypting backups",
		Long:    "Writes a new age secret key to FILE, and prints its public key. Without the file, no backup can be restored.",
		Example: cli.Examples(program, "keygen /etc/quoin/backup.key"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			public, err := keyring.Generate(args[0])
			if err != nil {
				return err
			}
			plain.Fprintf(a.Stdout, "Public key:  %s\nFingerprint: %s\nKeep a copy of %s outside the cluster and the destination.\n",
				public, keyring.Fingerprint(public), args[0])
			return nil
		},
	}
}

func newLogger(w io.Writer) *zap.Logger {
	cfg := logutil.NewEncoderConfig()
	cfg.EncodeTime = func(t time.Time, out zapcore.PrimitiveArrayEncoder) { out.AppendString(formatTime(t)) }
	cfg.EncodeDuration = func(d time.Duration, out zapcore.PrimitiveArrayEncoder) {
		out.AppendString(d.Round(time.Millisecond).String())
	}
	return zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(cfg), zapcore.Lock(zapcore.AddSync(plain.Writer{To: w})), zapcore.InfoLevel))
}

// formatTime keeps the milliseconds, so that a printed time selects the same state when it is given to --at.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
