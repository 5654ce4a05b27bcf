package command

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/tlsutil"
	"quoin.dev/pkg/transport"
	v2 "quoin.dev/proxy/internal/v2"
	"quoin.dev/server/rpc/overload"
	"quoin.dev/storage/v2layout"
)

// v2Settings are the flags of "v2 start".
type v2Settings struct {
	v2.Config
	listen         string
	cluster        transport.TLSInfo // TLS for connections to the cluster
	clients        transport.TLSInfo // TLS for connections from clients
	minTLS, maxTLS string
	passwordFile   string
	maxConnections int
	debug          bool
}

func (a *app) v2StartCommand() *cobra.Command {
	var s v2Settings
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Start the v2 API server",
		Long: `Serve the etcd v2 HTTP API: /v2/keys, /v2/members, /v2/stats and /v2/auth.

The server stores its keys in a quoin or etcd v3 cluster, under --prefix. Do not keep other keys under that prefix: the server
can delete them. It is stateless, so you can run any number of instances. Use TLS if clients connect over an untrusted network.`,
		Example: `  # Serve local clients.
  quoin-proxy v2 start --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --listen-addr 127.0.0.1:4001

  # Use TLS for both clients and the cluster.
  quoin-proxy v2 start --endpoints https://10.0.0.1:2379 --cacert ca.pem --listen-addr 0.0.0.0:4001 --cert-file server.pem --key-file server-key.pem`,
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error { return a.serveV2(s) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	s.clusterFlags(f, "user for cleaning up expired directories; required if authentication is enabled")
	f.DurationVar(&s.Cluster.AutoSyncInterval, "endpoints-auto-sync-interval", 0,
		"interval for replacing the endpoints with the members' advertised client URLs (0 disables auto-sync)")
	f.DurationVar(&s.Cluster.DialKeepAliveTime, "dial-keepalive-time", 0, "idle time before a keepalive ping to a member (0 means 30s)")
	f.DurationVar(&s.Cluster.DialKeepAliveTimeout, "dial-keepalive-timeout", 20*time.Second, "timeout for keepalive pings to members")

	f.StringVar(&s.listen, "listen-addr", "127.0.0.1:23790", "address to listen on for clients")
	f.StringSliceVar(&s.Advertise, "advertise-client-url", nil,
		"client URLs of this server and its replicas, for the member list (defaults to the URL that the client used)")
	f.StringVar(&s.clients.CertFile, "cert-file", "", "server certificate to present to clients")
	f.StringVar(&s.clients.KeyFile, "key-file", "", "private key for --cert-file")
	f.StringVar(&s.clients.TrustedCAFile, "trusted-ca-file", "", "CA bundle for verifying clients; if set, client certificates are required")
	f.StringVar(&s.clients.CRLFile, "client-crl-file", "", "CRL for client certificates")
	f.StringVar(&s.minTLS, "tls-min-version", string(tlsutil.TLSVersion12), "minimum TLS version for clients: TLS1.2 or TLS1.3")
	f.StringVar(&s.maxTLS, "tls-max-version", "", "maximum TLS version for clients")

	f.StringSliceVar(&s.Origins, "cors", nil, `allowed CORS origins, such as https://app.example; "*" allows all`)
	f.StringSliceVar(&s.Hosts, "host-whitelist", nil, `additional hostnames to accept in requests without TLS; "*" allows all`)

	f.DurationVar(&s.RequestTimeout, "request-timeout", 5*time.Second, "timeout for requests, except waits")
	f.DurationVar(&s.WaitTimeout, "wait-timeout", 0, "time after which a wait=true request returns an empty response (0 means no timeout)")
	f.Int64Var(&s.MaxRequestBytes, "max-request-bytes", 1536*1024, "maximum request body size, in bytes")
	f.IntVar(&s.MaxWaits, "max-waits", 10_000, "maximum concurrent wait=true requests")
	f.IntVar(&s.maxConnections, "max-connections", 20_000, "maximum open client connections")
	f.BoolVar(&s.debug, "debug", false, "enable debug logging")
	return cmd
}

// clusterFlags adds the flags for connecting to the cluster. user is the help text of --user.
func (s *v2Settings) clusterFlags(f *pflag.FlagSet, user string) {
	f.StringSliceVar(&s.Cluster.Endpoints, "endpoints", []string{"127.0.0.1:2379"}, "comma-separated cluster endpoints")
	f.StringVar(&s.Prefix, "prefix", v2layout.DefaultPrefix, "v3 key prefix under which the v2 keys are stored")
	f.StringVar(&s.cluster.CertFile, "cert", "",
		"client certificate for connections to members; it must have no CN, or anonymous clients would act as that user")
	f.StringVar(&s.cluster.KeyFile, "key", "", "private key for --cert")
	f.StringVar(&s.cluster.TrustedCAFile, "cacert", "", "CA bundle for verifying members")
	f.BoolVar(&s.cluster.InsecureSkipVerify, "insecure-skip-tls-verify", false, "do not verify member certificates; for testing only")
	f.StringVar(&s.User, "user", "", user)
	f.StringVar(&s.passwordFile, "password-file", "", "file that contains the password for --user")
}

// serveV2 serves clients until a signal arrives.
func (a *app) serveV2(s v2Settings) error {
	ctx, stop := a.untilSignal()
	defer stop()
	log := a.serverLogger(s.debug, nil)
	if s.Logger = log; s.debug {
		s.Cluster.Logger = log
	}
	if err := s.complete(); err != nil {
		return cli.Usage(err)
	}
	scheme := "http"
	if !s.clients.Empty() {
		scheme = "https"
	}
	s.clients.Logger = log
	overload.OwnProcess()
	s.Guard = overload.New(0, log)
	go s.Guard.Run(ctx)
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.listen)
	if err != nil {
		return err
	}
	if l = s.Guard.LimitClients(l); !s.clients.Empty() {
		if l, err = transport.NewTLSListener(l, &s.clients); err != nil {
			return err
		}
	}
	server, err := v2.New(s.Config)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	log.Info("serving the etcd v2 API", zap.String("address", scheme+"://"+l.Addr().String()), zap.Strings("endpoints", s.Cluster.Endpoints), zap.String("prefix", s.Prefix))
	notifyReady(log)
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(transport.LimitListener(l, s.maxConnections)) }()
	select {
	case err = <-ended:
	case <-ctx.Done():
		log.Info("shutting down; waiting clients get an empty response and can retry on another server")
	}
	return errors.Join(err, server.Close())
}

// complete validates the flags and reads the files that they name.
func (s *v2Settings) complete() (err error) {
	if s.RequestTimeout <= 0 || s.WaitTimeout < 0 || s.MaxRequestBytes <= 0 || s.MaxWaits <= 0 || s.maxConnections <= 0 {
		return errors.New("timeouts and limits must be greater than 0")
	}
	if _, _, err := net.SplitHostPort(s.listen); err != nil {
		return fmt.Errorf("--listen-addr: %w", err)
	}
	if (s.clients.TrustedCAFile != "" || s.clients.CRLFile != "") && s.clients.Empty() {
		return errors.New("--trusted-ca-file and --client-crl-file require TLS; set --cert-file and --key-file")
	}
	if s.clients.MinVersion, err = tlsutil.GetTLSVersion(s.minTLS); err != nil {
		return fmt.Errorf("--tls-min-version: %w", err)
	}
	if s.clients.MaxVersion, err = tlsutil.GetTLSVersion(s.maxTLS); err != nil {
		return fmt.Errorf("--tls-max-version: %w", err)
	}
	return s.completeCluster()
}

// completeCluster is the part of complete that handles the cluster flags.
func (s *v2Settings) completeCluster() error {
	if (s.User == "") != (s.passwordFile == "") {
		return errors.New("--user and --password-file must both be given")
	}
	if s.passwordFile != "" {
		password, err := input.ReadPassword(s.passwordFile)
		if err != nil {
			return err
		}
		s.Password = password
	}
	return s.secureCluster()
}

// secureCluster sets up TLS for the connections to the cluster, if a flag asks for it; without one, the endpoints decide.
func (s *v2Settings) secureCluster() (err error) {
	if (s.cluster.CertFile == "") != (s.cluster.KeyFile == "") {
		return errors.New("--cert and --key must both be given")
	}
	if s.cluster.CertFile == "" && s.cluster.TrustedCAFile == "" && !s.cluster.InsecureSkipVerify {
		return nil
	}
	s.cluster.EmptyCN = true
	s.Cluster.TLS, err = s.cluster.ClientConfig()
	return err
}
