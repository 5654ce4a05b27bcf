package command

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"quoin.dev/pkg/tlsutil"
	"quoin.dev/pkg/transport"
	v2 "quoin.dev/proxy/v2"
	"quoin.dev/storage/v2layout"
)

func (a *app) v2Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "v2 <subcommand>",
		Short: "The HTTP API of etcd 2 on the keys of a cluster",
		Args:  requireSubcommand,
		RunE:  func(*cobra.Command, []string) error { return nil },
	}
	cmd.AddCommand(a.v2StartCommand(), a.v2LoadCommand())
	return cmd
}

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
		Short: "Serves programs that only know the API of etcd 2",
		Long: `Serves programs that only know the API of etcd 2: /v2/keys, /v2/members, /v2/stats and /v2/auth over HTTP.

The keys are in a cluster of etcd 3 or quoin, below --prefix. Any number of these servers may run for one cluster; none of them keeps
anything. Those that other machines reach need TLS wherever somebody could listen.`,
		Example: `  # for programs on this machine
  quoin-proxy v2 start --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --listen-addr 127.0.0.1:4001

  # with TLS on both sides
  quoin-proxy v2 start --endpoints https://10.0.0.1:2379 --cacert ca.pem --listen-addr 0.0.0.0:4001 --cert-file server.pem --key-file server-key.pem`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error { return a.serveV2(s) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	s.clusterFlags(f, "user who deletes what is in expired directories; needed if authentication is on")
	f.DurationVar(&s.Cluster.AutoSyncInterval, "endpoints-auto-sync-interval", 0, "how often the endpoints are replaced by what the members advertise; 0 = never")
	f.DurationVar(&s.Cluster.DialKeepAliveTime, "dial-keepalive-time", 0, "silence after which a member is asked for a sign of life; 0 = 30s")
	f.DurationVar(&s.Cluster.DialKeepAliveTimeout, "dial-keepalive-timeout", 20*time.Second, "how long that sign may take")

	f.StringVar(&s.listen, "listen-addr", "127.0.0.1:23790", "address to serve clients on")
	f.StringSliceVar(&s.Advertise, "advertise-client-url", nil, "URLs under which clients find this server, and others like it; the one that a client has used, if none is given")
	f.StringVar(&s.clients.CertFile, "cert-file", "", "certificate to show to clients")
	f.StringVar(&s.clients.KeyFile, "key-file", "", "key of that certificate")
	f.StringVar(&s.clients.TrustedCAFile, "trusted-ca-file", "", "authorities that have to vouch for clients")
	f.StringVar(&s.clients.CRLFile, "client-crl-file", "", "certificates of clients that were revoked")
	f.StringVar(&s.minTLS, "tls-min-version", string(tlsutil.TLSVersion12), "oldest version of TLS that clients may use")
	f.StringVar(&s.maxTLS, "tls-max-version", "", "newest version of TLS that clients may use")

	f.StringSliceVar(&s.Origins, "cors", nil, "origins whose web pages may call, as https://app.example; \"*\" for all")
	f.StringSliceVar(&s.Hosts, "host-whitelist", nil, "names that this server has, beside its addresses, for requests without TLS; \"*\" for all")

	f.DurationVar(&s.RequestTimeout, "request-timeout", 5*time.Second, "how long a request may take")
	f.DurationVar(&s.WaitTimeout, "wait-timeout", 0, "how long a client may wait for a change before it has to ask again; 0 = without end")
	f.Int64Var(&s.MaxRequestBytes, "max-request-bytes", 1536*1024, "largest body of a request")
	f.IntVar(&s.MaxWaits, "max-waits", 10_000, "how many clients may wait for changes at a time")
	f.IntVar(&s.maxConnections, "max-connections", 20_000, "how many connections may be open at a time")
	f.BoolVar(&s.debug, "debug", false, "log more")
	return cmd
}

// clusterFlags adds the flags for connecting to the cluster. user is the help text of --user.
func (s *v2Settings) clusterFlags(f *pflag.FlagSet, user string) {
	f.StringSliceVar(&s.Cluster.Endpoints, "endpoints", []string{"127.0.0.1:2379"}, "members of the cluster")
	f.StringVar(&s.Prefix, "prefix", v2layout.DefaultPrefix, "where the keys are in the cluster")
	f.StringVar(&s.cluster.CertFile, "cert", "", "certificate to show to the cluster; it must have no common name, which would make every client that user")
	f.StringVar(&s.cluster.KeyFile, "key", "", "key of that certificate")
	f.StringVar(&s.cluster.TrustedCAFile, "cacert", "", "authorities that vouch for the cluster")
	f.BoolVar(&s.cluster.InsecureSkipVerify, "insecure-skip-tls-verify", false, "take any certificate of the cluster")
	f.StringVar(&s.User, "user", "", user)
	f.StringVar(&s.passwordFile, "password-file", "", "file with the password of that user")
}

// serveV2 serves clients until a signal arrives.
func (a *app) serveV2(s v2Settings) error {
	ctx, stop := a.untilSignal()
	defer stop()
	log := a.logger(s.debug)
	if s.Logger = log; s.debug {
		s.Cluster.Logger = log
	}
	if err := s.complete(); err != nil {
		return &usageError{err}
	}
	scheme := "http"
	if !s.clients.Empty() {
		scheme = "https"
	}
	s.clients.Logger = log
	l, err := transport.NewListener(s.listen, scheme, &s.clients)
	if err != nil {
		return err
	}
	server, err := v2.New(s.Config)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	log.Info("serving the API of etcd 2", zap.String("address", scheme+"://"+l.Addr().String()), zap.Strings("endpoints", s.Cluster.Endpoints), zap.String("prefix", s.Prefix))
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(transport.LimitListener(l, s.maxConnections)) }()
	select {
	case err = <-ended:
	case <-ctx.Done():
		log.Info("ending; those who wait are asked to wait at another server")
	}
	return errors.Join(err, server.Close())
}

// complete validates the flags and reads the files that they name.
func (s *v2Settings) complete() (err error) {
	if s.RequestTimeout <= 0 || s.WaitTimeout < 0 || s.MaxRequestBytes <= 0 || s.MaxWaits <= 0 || s.maxConnections <= 0 {
		return errors.New("timeouts and limits have to be more than 0")
	}
	if _, _, err := net.SplitHostPort(s.listen); err != nil {
		return fmt.Errorf("--listen-addr: %w", err)
	}
	if (s.clients.TrustedCAFile != "" || s.clients.CRLFile != "") && s.clients.Empty() {
		return errors.New("--trusted-ca-file and --client-crl-file are for clients with TLS, which needs --cert-file and --key-file")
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
		return errors.New("--user and --password-file belong together")
	}
	if s.passwordFile != "" {
		password, err := os.ReadFile(s.passwordFile)
		if err != nil {
			return err
		}
		s.Password = strings.TrimRight(string(password), "\r\n")
	}
	return s.secureCluster()
}

// secureCluster sets up TLS for the connections to the cluster, if a flag asks for it; without one, the endpoints decide.
func (s *v2Settings) secureCluster() (err error) {
	if (s.cluster.CertFile == "") != (s.cluster.KeyFile == "") {
		return errors.New("--cert and --key belong together")
	}
	if s.cluster.CertFile == "" && s.cluster.TrustedCAFile == "" && !s.cluster.InsecureSkipVerify {
		return nil
	}
	s.cluster.EmptyCN = true
	s.Cluster.TLS, err = s.cluster.ClientConfig()
	return err
}
