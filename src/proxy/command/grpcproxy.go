package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/gctune"

	"quoin.dev/proxy/internal/grpcproxy"
	"quoin.dev/server/rpc/overload"
)

// stopTimeout is how long in-flight calls may continue after the first signal.
const stopTimeout = 10 * time.Second

func (a *app) grpcProxyStartCommand() *cobra.Command {
	o := grpcproxy.Default()
	var debug bool
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Start the gRPC proxy",
		Long: "Serve a cluster's gRPC API at one address. The proxy coalesces watches and reads from many clients.\n\n" +
			"On SIGINT or SIGTERM, it waits up to " + stopTimeout.String() + " for in-flight requests. On a second signal, it exits immediately.",
		Example: "  " + a.Name + " grpc-proxy start --endpoints=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379",
		RunE: func(_ *cobra.Command, args []string) error {
			o.Logger = a.serverLogger(debug, args)
			return a.runGRPCProxy(o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&debug, "debug", false, "enable debug logging")

	c := &o.Cluster
	f.StringSliceVar(&c.Endpoints, "endpoints", c.Endpoints, "comma-separated cluster endpoints")
	f.DurationVar(&c.AutoSyncInterval, "endpoints-auto-sync-interval", c.AutoSyncInterval,
		"interval for replacing the endpoints with the members' advertised client URLs (0 disables auto-sync)")
	f.StringVar(&c.SRV, "discovery-srv", c.SRV, "domain whose DNS SRV records list the members; replaces --endpoints")
	f.StringVar(&c.SRVName, "discovery-srv-name", c.SRVName, "suffix for the SRV service name, if the domain has several clusters")
	f.BoolVar(&c.SRVInsecure, "insecure-discovery", c.SRVInsecure, "also accept SRV records of members without TLS")
	f.StringVar(&c.Cert, "cert", c.Cert, "client certificate for connections to members; it must have no CN")
	f.StringVar(&c.Key, "key", c.Key, "private key for --cert")
	f.StringVar(&c.CA, "cacert", c.CA, "CA bundle for verifying members")
	f.BoolVar(&c.InsecureSkipVerify, "insecure-skip-tls-verify", c.InsecureSkipVerify, "do not verify member certificates; for testing only")
	f.IntVar(&c.MaxSendBytes, "max-send-bytes", c.MaxSendBytes, "maximum request size, in bytes (0 means 2 MiB)")
	f.IntVar(&c.MaxRecvBytes, "max-recv-bytes", c.MaxRecvBytes, "maximum response size, in bytes (0 means 2 GiB)")
	f.DurationVar(&c.KeepAliveTime, "dial-keepalive-time", c.KeepAliveTime,
		"idle time before a keepalive ping to a member (0 means 30s; a negative value disables pings and quorum probes)")
	f.DurationVar(&c.KeepAliveTimeout, "dial-keepalive-timeout", c.KeepAliveTimeout, "timeout for keepalive pings to members")
	f.BoolVar(&c.PermitWithoutStream, "permit-without-stream", c.PermitWithoutStream, "send keepalive pings to members even when no RPC is active")

	f.StringVar(&o.ListenAddr, "listen-addr", o.ListenAddr, "address to listen on for clients")
	f.StringVar(&o.MetricsAddr, "metrics-addr", o.MetricsAddr,
		"URL of an additional listener for metrics and health checks, such as http://127.0.0.1:2381")
	f.StringVar(&o.AdvertiseURL, "advertise-client-url", o.AdvertiseURL,
		"address that clients use to reach this proxy, for the member list; if empty, the list holds the cluster's members")
	f.StringVar(&o.ResolverPrefix, "resolver-prefix", o.ResolverPrefix,
		"key prefix under which proxies register, so that clients can discover all of them")
	f.IntVar(&o.ResolverTTL, "resolver-ttl", o.ResolverTTL, "TTL of this proxy's registration, in seconds")
	f.StringVar(&o.Namespace, "namespace", o.Namespace, "prefix to add to all keys")
	f.StringVar(&o.LeasingPrefix, "experimental-leasing-prefix", o.LeasingPrefix,
		"key prefix for the leasing metadata that lets proxies serve single-key reads from memory")
	f.BoolVar(&o.Ordering, "experimental-serializable-ordering", o.Ordering,
		"never serve a serializable read at an older revision than the previous read")
	f.Uint32Var(&o.MaxConcurrentStreams, "max-concurrent-streams", o.MaxConcurrentStreams, "maximum concurrent streams per client connection")
	f.DurationVar(&o.KeepAliveMinTime, "grpc-keepalive-min-time", o.KeepAliveMinTime, "minimum interval between a client's keepalive pings")
	f.DurationVar(&o.KeepAliveInterval, "grpc-keepalive-interval", o.KeepAliveInterval,
		"idle time before a keepalive ping to a client (0 disables pings)")
	f.DurationVar(&o.KeepAliveTimeout, "grpc-keepalive-timeout", o.KeepAliveTimeout, "timeout for keepalive pings to clients")
	f.BoolVar(&o.EnablePprof, "enable-pprof", o.EnablePprof, "serve profiles at /debug/pprof/")
	f.BoolVar(&o.LogCalls, "experimental-enable-grpc-logging", o.LogCalls, "log every RPC with its result")

	t := &o.TLS
	f.StringVar(&t.Cert, "cert-file", t.Cert, "server certificate to present to clients")
	f.StringVar(&t.Key, "key-file", t.Key, "private key for --cert-file")
	f.StringVar(&t.CA, "trusted-ca-file", t.CA,
		"CA bundle for verifying clients; if set, client certificates are required, but they do not authenticate users")
	f.StringVar(&t.CRL, "client-crl-file", t.CRL, "CRL for client certificates; ignored without --trusted-ca-file")
	f.BoolVar(&t.Auto, "auto-tls", t.Auto, "serve TLS with a generated self-signed certificate")
	f.StringVar(&t.DataDir, "data-dir", t.DataDir, "directory for the --auto-tls certificate")
	f.UintVar(&t.SelfSignedYears, "self-signed-cert-validity", t.SelfSignedYears, "validity of the --auto-tls certificate, in years")
	f.StringSliceVar(&t.CipherSuites, "listen-cipher-suites", t.CipherSuites, "TLS 1.2 cipher suites for clients (defaults to Go's secure suites)")
	f.StringVar(&t.Min, "tls-min-version", t.Min, "minimum TLS version for clients: TLS1.2 or TLS1.3")
	f.StringVar(&t.Max, "tls-max-version", t.Max, "maximum TLS version for clients")
	return cmd
}

func (a *app) runGRPCProxy(o grpcproxy.Options) error {
	ctx, release := a.untilSignal()
	defer release()
	overload.OwnProcess()
	proxy, err := startUnlessStopped(ctx, o)
	if proxy == nil {
		return err
	}
	go gctune.Run(ctx)
	notifyReady(o.Logger)
	select {
	case <-ctx.Done():
		o.Logger.Info("shutting down; waiting for in-flight requests", zap.Duration("within", stopTimeout))
	case err = <-proxy.Failed():
	}
	within, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	proxy.Stop(within)
	return err
}

// startUnlessStopped returns neither a proxy nor an error if ctx ends first. A start can wait for DNS, or with a leasing prefix for the
// cluster. It is left behind, since it serves no clients yet and the process is about to exit.
func startUnlessStopped(ctx context.Context, o grpcproxy.Options) (*grpcproxy.Proxy, error) {
	type result struct {
		proxy *grpcproxy.Proxy
		err   error
	}
	started := make(chan result)
	go func() {
		proxy, err := grpcproxy.Start(o)
		select {
		case started <- result{proxy, err}:
		case <-ctx.Done():
			if err == nil {
				proxy.Stop(ctx)
			}
		}
	}()
	select {
	case r := <-started:
		return r.proxy, r.err
	case <-ctx.Done():
		return nil, nil
	}
}
