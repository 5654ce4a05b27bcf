package command

import (
	"fmt"
	"math"
	"net"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/proxy/internal/tcp"
	"quoin.dev/server/rpc/overload"
)

// gatewayFlags are those of etcd's gateway, with its names and defaults.
type gatewayFlags struct {
	listen            string
	endpoints         []string
	discovery         tcp.Discovery
	trustedCA         string
	retryDelay        time.Duration
	endpointsAreGiven bool
}

func (a *app) gatewayStartCommand() *cobra.Command {
	var f gatewayFlags
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Start the TCP gateway",
		Long: "Forward each TCP connection to a reachable cluster member.\n\n" +
			"The gateway does not terminate TLS, so member certificates must include the gateway's hostname as a SAN.",
		Example: "  " + a.Name + " gateway start --endpoints=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379\n" +
			"  " + a.Name + " gateway start --discovery-srv=example.com --trusted-ca-file=ca.crt",
		RunE: func(cmd *cobra.Command, args []string) error {
			f.endpointsAreGiven = cmd.Flags().Changed("endpoints")
			return a.runGateway(f, a.serverLogger(false, args))
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.listen, "listen-addr", "127.0.0.1:23790", "`host:port` to listen on for clients")
	fs.StringSliceVar(&f.endpoints, "endpoints", []string{"127.0.0.1:2379"}, "comma-separated cluster endpoints, each as `host:port`")
	fs.StringVar(&f.discovery.Domain, "discovery-srv", "",
		"`domain` whose DNS SRV records list the members; --endpoints is used only while there are no records")
	fs.StringVar(&f.discovery.Name, "discovery-srv-name", "", "`suffix` for the SRV service name")
	fs.BoolVar(&f.discovery.Insecure, "insecure-discovery", false, "also accept SRV records of members without TLS")
	fs.StringVar(&f.trustedCA, "trusted-ca-file", "",
		"CA `file` for verifying each member's certificate before forwarding to it; also applies to --endpoints")
	fs.DurationVar(&f.retryDelay, "retry-delay", time.Minute, "delay before retrying a failed member")
	for _, name := range []string{"endpoints", "listen-addr", "discovery-srv", "discovery-srv-name", "retry-delay"} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions) // fails only for an unknown flag
	}
	return cmd
}

func (a *app) runGateway(f gatewayFlags, log *zap.Logger) error {
	o, err := f.options(log)
	if err != nil {
		return cli.Usage(err)
	}
	if f.trustedCA != "" || o.Discovery != nil && !o.Discovery.Insecure {
		trouble := func(err error) {
			o.Logger.Warn("failed to reload the TLS files; keeping the previous ones", zap.Error(err))
		}
		if o.TLS, err = tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: f.trustedCA}, Trouble: trouble}); err != nil {
			return fmt.Errorf("--trusted-ca-file: %w", err)
		}
	}
	overload.OwnProcess()
	o.MaxConnections = int(min(overload.LimitBytes()/tcp.ConnectionBytes, math.MaxInt32))
	ctx, stop := a.untilSignal()
	defer stop()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", f.listen)
	if err != nil {
		return fmt.Errorf("--listen-addr: %w", err)
	}
	defer l.Close()
	g, err := tcp.New(ctx, l.(*net.TCPListener), o)
	if ctx.Err() != nil {
		return nil // stopped during startup
	}
	if err != nil {
		return err
	}
	notifyReady(o.Logger)
	g.Run(ctx)
	return nil
}

// options checks the flags. It only warns about mistakes with which etcd's gateway works.
func (f gatewayFlags) options(log *zap.Logger) (o tcp.Options, err error) {
	o = tcp.Options{RetryDelay: max(f.retryDelay, 0), Logger: log}
	if f.retryDelay < 0 {
		log.Warn("ignoring a negative --retry-delay")
	}
	if f.discovery.Domain != "" {
		o.Discovery = &f.discovery
		if !f.endpointsAreGiven {
			return o, nil // the default endpoint is not part of the discovered cluster
		}
	}
	var invalid []error
	for _, e := range f.endpoints {
		if err := tcp.CheckEndpoint(e); err != nil {
			invalid = append(invalid, err)
		} else {
			o.Endpoints = append(o.Endpoints, e)
		}
	}
	if len(invalid) > 0 && len(o.Endpoints) == 0 {
		return o, fmt.Errorf("--endpoints: %w", invalid[0])
	}
	for _, err := range invalid {
		log.Warn("ignoring an invalid endpoint", zap.Error(err))
	}
	return o, nil
}
