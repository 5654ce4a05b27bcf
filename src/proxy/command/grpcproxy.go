package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/gctune"

	"quoin.dev/proxy/grpcproxy"
)

// stopTimeout is how long in-flight calls may continue after the first signal.
const stopTimeout = 10 * time.Second

func (a *app) grpcProxyCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "grpc-proxy <subcommand>", Short: "A proxy of the gRPC API", Args: requireSubcommand, RunE: func(*cobra.Command, []string) error { return nil }}
	cmd.AddCommand(a.grpcProxyStartCommand())
	return cmd
}

func (a *app) grpcProxyStartCommand() *cobra.Command {
	o := grpcproxy.Default()
	var debug bool
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Start the gRPC proxy",
		Long: "Serves the gRPC API of a cluster at one address, until a signal ends it. Watches and reads of many clients share those to the cluster.\n\n" +
			"The first SIGINT or SIGTERM lets calls end, for up to " + stopTimeout.String() + "; the second one ends the process at once.",
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			o.Logger = a.logger(debug)
			return a.runGRPCProxy(o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&debug, "debug", false, "log more")

	c := &o.Cluster
	f.StringSliceVar(&c.Endpoints, "endpoints", c.Endpoints, "members of the cluster, separated by commas")
	f.DurationVar(&c.AutoSyncInterval, "endpoints-auto-sync-interval", c.AutoSyncInterval, "how often to replace the endpoints by those that the members advertise (0 = never)")
	f.StringVar(&c.SRV, "discovery-srv", c.SRV, "domain whose DNS SRV records list the members, instead of --endpoints")
	f.StringVar(&c.SRVName, "discovery-srv-name", c.SRVName, "name of the cluster in the DNS SRV records, where a domain has several")
	f.BoolVar(&c.SRVInsecure, "insecure-discovery", c.SRVInsecure, "take DNS SRV records of members without TLS, too")
	f.StringVar(&c.Cert, "cert", c.Cert, "certificate to show to members; it must have no common name")
	f.StringVar(&c.Key, "key", c.Key, "key of --cert")
	f.StringVar(&c.CA, "cacert", c.CA, "authorities that must vouch for the certificates of members")
	f.BoolVar(&c.InsecureSkipVerify, "insecure-skip-tls-verify", c.InsecureSkipVerify, "take any certificate of a member, for tests")
	f.IntVar(&c.MaxSendBytes, "max-send-bytes", c.MaxSendBytes, "largest request, in bytes")
	f.IntVar(&c.MaxRecvBytes, "max-recv-bytes", c.MaxRecvBytes, "largest response, in bytes")
	f.DurationVar(&c.KeepAliveTime, "dial-keepalive-time", c.KeepAliveTime, "silence after which a member is asked for a sign of life (0 = 30s, negative = never)")
	f.DurationVar(&c.KeepAliveTimeout, "dial-keepalive-timeout", c.KeepAliveTimeout, "how long to wait for that sign")
	f.BoolVar(&c.PermitWithoutStream, "permit-without-stream", c.PermitWithoutStream, "ask members for signs of life while there are no calls, too")

	f.StringVar(&o.ListenAddr, "listen-addr", o.ListenAddr, "address to serve clients on")
	f.StringVar(&o.MetricsAddr, "metrics-addr", o.MetricsAddr, "URL of a further port for metrics and health, such as http://127.0.0.1:2381")
	f.StringVar(&o.AdvertiseURL, "advertise-client-url", o.AdvertiseURL, "address at which clients reach this proxy, which they find in the list of members")
	f.StringVar(&o.ResolverPrefix, "resolver-prefix", o.ResolverPrefix, "prefix at which the proxies of a cluster register, so that clients find all of them")
	f.IntVar(&o.ResolverTTL, "resolver-ttl", o.ResolverTTL, "seconds after which the registration of a proxy that is gone ends")
	f.StringVar(&o.Namespace, "namespace", o.Namespace, "prefix that is put in front of every key")
	f.StringVar(&o.LeasingPrefix, "experimental-leasing-prefix", o.LeasingPrefix, "prefix of the keys by which proxies agree who answers reads of a key from memory")
	f.BoolVar(&o.Ordering, "experimental-serializable-ordering", o.Ordering, "never answer a serializable read from an older revision than the one before")
	f.Uint32Var(&o.MaxConcurrentStreams, "max-concurrent-streams", o.MaxConcurrentStreams, "how many calls a client may have open on one connection")
	f.DurationVar(&o.KeepAliveMinTime, "grpc-keepalive-min-time", o.KeepAliveMinTime, "shortest time between two pings of a client")
	f.DurationVar(&o.KeepAliveInterval, "grpc-keepalive-interval", o.KeepAliveInterval, "silence after which a client is pinged (0 = never)")
	f.DurationVar(&o.KeepAliveTimeout, "grpc-keepalive-timeout", o.KeepAliveTimeout, "how long a client may take to answer that ping")
	f.BoolVar(&o.EnablePprof, "enable-pprof", o.EnablePprof, "serve profiles at /debug/pprof/")
	f.BoolVar(&o.LogCalls, "experimental-enable-grpc-logging", o.LogCalls, "log each call with its outcome")

	t := &o.TLS
	f.StringVar(&t.Cert, "cert-file", t.Cert, "certificate of the proxy for its clients")
	f.StringVar(&t.Key, "key-file", t.Key, "key of --cert-file")
	f.StringVar(&t.CA, "trusted-ca-file", t.CA, "authorities that must vouch for every client; a certificate makes nobody a user here")
	f.StringVar(&t.CRL, "client-crl-file", t.CRL, "list of revoked certificates of clients")
	f.BoolVar(&t.Auto, "auto-tls", t.Auto, "serve clients with a certificate that the proxy makes itself")
	f.StringVar(&t.DataDir, "data-dir", t.DataDir, "directory for the certificate of --auto-tls")
	f.UintVar(&t.SelfSignedYears, "self-signed-cert-validity", t.SelfSignedYears, "years for which the certificate of --auto-tls is valid")
	f.StringSliceVar(&t.CipherSuites, "listen-cipher-suites", t.CipherSuites, "cipher suites for clients with TLS 1.2 (none = those of Go)")
	f.StringVar(&t.Min, "tls-min-version", t.Min, "oldest version of TLS for clients: TLS1.2 or TLS1.3")
	f.StringVar(&t.Max, "tls-max-version", t.Max, "newest version of TLS for clients")
	return cmd
}

func (a *app) runGRPCProxy(o grpcproxy.Options) error {
	ctx, release := a.untilSignal()
	defer release()
	proxy, err := grpcproxy.Start(o)
	if err != nil {
		return err
	}
	go gctune.Run(ctx)
	notifyReady(o.Logger)
	select {
	case <-ctx.Done():
		o.Logger.Info("stopping, calls may end", zap.Duration("within", stopTimeout))
	case err = <-proxy.Failed():
	}
	within, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	proxy.Stop(within)
	return err
}
