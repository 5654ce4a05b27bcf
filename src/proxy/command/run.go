// Package command is the command line of quoin-proxy.
package command

import (
	"context"
	"io"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/api/version"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/pkg/logutil"
	"quoin.dev/proxy/internal/stopsignal"
)

// Process holds the arguments and output streams of a run, so that tests can supply their own.
type Process struct {
	// Name is the program name in usage texts.
	Name string
	// Args are the arguments without the program name.
	Args []string

	Stdout, Stderr io.Writer
}

// app is one run of the program.
type app struct {
	Process
	ctx context.Context
}

// Run executes one command line and returns the exit code. A proxy runs until the context ends or a signal arrives.
func Run(ctx context.Context, p Process) int {
	out := &human.ErrWriter{To: p.Stdout}
	p.Stdout = out
	a := &app{Process: p, ctx: ctx}
	root := a.rootCommand()
	inputflag.Each(root, a.flagReader().Wrap)
	program := cli.Program{Stdout: out, Stderr: p.Stderr, UsageCode: cli.Failure, OutputCode: cli.Failure}
	cli.FailByDefault(root)
	return program.Report(program.Execute(ctx, root, p.Args))
}

// flagReader reads flags as a member does. Key prefixes are used as given, since another prefix would hide the keys.
func (a *app) flagReader() inputflag.Reader {
	return inputflag.Reader{
		Syntax: map[string]input.Syntax{
			"endpoints": input.AsAddresses, "user": input.AsUser,
			"namespace": input.AsKey, "prefix": input.AsKey,
			"resolver-prefix": input.AsKey, "experimental-leasing-prefix": input.AsKey,
		},
		OnDoubt: func(flag string, doubt input.Doubt) error {
			a.logger(false).Warn("value is used as given", zap.String("setting", flag), zap.String("reason", string(doubt)))
			return nil
		},
	}
}

func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   a.Name,
		Short: "Run a proxy in front of a cluster",
		Long: "Run a proxy in front of a quoin or etcd cluster: a TCP gateway, a gRPC proxy that coalesces watches and reads, or a server " +
			"for the etcd v2 HTTP API.",
		Version:           version.Product,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate(version.Text())
	root.AddCommand(
		group("gateway", "Run a TCP gateway", a.gatewayStartCommand()),
		group("grpc-proxy", "Run a gRPC proxy", a.grpcProxyStartCommand()),
		group("v2", "Serve the etcd v2 HTTP API from a v3 cluster (not in etcd)", a.v2StartCommand(), a.v2LoadCommand()),
	)
	return root
}

// group returns a command that only holds subcommands.
func group(name, short string, subcommands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   name + " <subcommand>",
		Short: short,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Usagef("%s requires a subcommand, such as %[1]s start", cmd.CommandPath())
		},
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

// untilSignal returns a context that ends with the first SIGINT or SIGTERM. The second one ends the process.
func (a *app) untilSignal() (context.Context, context.CancelFunc) {
	return stopsignal.Notify(a.ctx)
}

// serverLogger returns the log of a proxy that is about to start. etcd's proxies ignore positional arguments, such as the "true" in
// "--debug true", so they only get a warning.
func (a *app) serverLogger(debug bool, args []string) *zap.Logger {
	// If the log's reader exits, keep running. systemd counts death by SIGPIPE as a clean exit, and would not restart the proxy.
	signal.Ignore(syscall.SIGPIPE)
	log := a.logger(debug)
	if len(args) > 0 {
		log.Warn("ignoring positional arguments; write flags as --name=value", zap.Strings("arguments", args))
	}
	return log
}

// logger writes lines of JSON to stderr, as a member does.
func (a *app) logger(debug bool) *zap.Logger {
	encoder := zapcore.NewJSONEncoder(logutil.NewEncoderConfig())
	level := zap.InfoLevel
	if debug {
		level = zap.DebugLevel
	}
	return zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(a.Stderr)), level))
}
