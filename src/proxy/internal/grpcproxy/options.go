package grpcproxy

import (
	"errors"
	"fmt"
	"math"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/keepalive"

	"quoin.dev/pkg/clusterurl"
)

// Options are the settings of a proxy. A field's comment names its flag only where that is not obvious.
type Options struct {
	// ListenAddr is the host:port of the proxy. Port 0 picks a free port.
	ListenAddr string
	// MetricsAddr is the URL or host:port of an additional port or Unix socket that serves only metrics and health; "" = none.
	MetricsAddr string
	EnablePprof bool

	Cluster ClusterOptions
	TLS     TLSOptions

	// AdvertiseURL is this proxy's client URL in the member list. If it is "", the list holds the cluster's members, or with
	// ResolverPrefix the listen address.
	AdvertiseURL string
	// ResolverPrefix is the key prefix under which the proxies of a cluster register, each with a lease of ResolverTTL seconds.
	ResolverPrefix string
	ResolverTTL    int

	// Namespace is prepended to every key.
	Namespace string
	// LeasingPrefix, if set, serves single-key reads from memory; see package leasing.
	LeasingPrefix string
	// Ordering keeps serializable reads from going back in time, see package ordering.
	Ordering bool

	// MemoryBytes is the memory that the proxy may use; 0 = the limit of its cgroup, or the memory of the machine. It has no flag.
	MemoryBytes int64

	MaxConcurrentStreams uint32
	// KeepAliveMinTime is the minimum time between a client's pings. The proxy pings a client that is idle for KeepAliveInterval,
	// and waits KeepAliveTimeout for the ack. It never pings if either of these two is 0.
	KeepAliveMinTime, KeepAliveInterval, KeepAliveTimeout time.Duration

	// LogCalls writes a line for each call.
	LogCalls bool
	Logger   *zap.Logger // nil disables logging
}

// ClusterOptions configure the connection to the members.
type ClusterOptions struct {
	Endpoints []string
	// SRV, if set, is a domain whose SRV records replace Endpoints. SRVName is a suffix of the service names. Members without TLS
	// are ignored unless SRVInsecure is set.
	SRV, SRVName string
	SRVInsecure  bool
	// AutoSyncInterval is how often the endpoints are replaced by those that the members advertise; 0 = never.
	AutoSyncInterval time.Duration

	// Cert, Key and CA are file paths. InsecureSkipVerify accepts any member certificate.
	Cert, Key, CA      string
	InsecureSkipVerify bool

	// KeepAliveTime is the idle time after which the proxy pings a member; 0 = 30 s, negative = never.
	KeepAliveTime, KeepAliveTimeout time.Duration
	PermitWithoutStream             bool
	// MaxSendBytes and MaxRecvBytes bound a request and a response; 0 or less = 2 MiB and 2 GiB.
	MaxSendBytes, MaxRecvBytes int

	connectTimeout time.Duration        // instead of the constant, in tests
	lookupSRV      clusterurl.LookupSRV // instead of DNS, in tests
}

// TLSOptions configure TLS on the proxy's port. TLS is off unless Cert or Auto is set.
type TLSOptions struct {
	// Cert, Key, CA and CRL are file paths. Every client certificate must chain to CA and must not be listed in CRL.
	Cert, Key, CA, CRL string
	// Auto generates a self-signed certificate in DataDir, valid for SelfSignedYears, if Cert is empty.
	Auto            bool
	DataDir         string
	SelfSignedYears uint
	CipherSuites    []string
	Min, Max        string // versions, such as TLS1.2
}

// Default returns the default values of the flags.
func Default() Options {
	return Options{
		ListenAddr:           "127.0.0.1:23790",
		AdvertiseURL:         "127.0.0.1:23790",
		MaxConcurrentStreams: math.MaxUint32,
		KeepAliveMinTime:     5 * time.Second,
		KeepAliveInterval:    2 * time.Hour,
		KeepAliveTimeout:     20 * time.Second,
		Cluster: ClusterOptions{
			Endpoints:        []string{"127.0.0.1:2379"},
			KeepAliveTimeout: 20 * time.Second,
			MaxSendBytes:     1536 << 10,
			MaxRecvBytes:     math.MaxInt32,
		},
		TLS: TLSOptions{DataDir: "default.proxy", SelfSignedYears: 1, Min: "TLS1.2"},
	}
}

// keepaliveParams returns the settings for pinging clients. In the flags 0 means never, whereas gRPC would use its defaults.
func (o *Options) keepaliveParams() keepalive.ServerParameters {
	if o.KeepAliveInterval <= 0 || o.KeepAliveTimeout <= 0 {
		return keepalive.ServerParameters{Time: math.MaxInt64}
	}
	return keepalive.ServerParameters{Time: o.KeepAliveInterval, Timeout: o.KeepAliveTimeout}
}

func (o *Options) check() error {
	c, t := &o.Cluster, &o.TLS
	switch {
	case (c.Cert == "") != (c.Key == ""):
		return fmt.Errorf("--cert and --key must both be given [cert: %s, key: %s]", c.Cert, c.Key)
	case (t.Cert == "") != (t.Key == ""):
		return fmt.Errorf("--cert-file and --key-file must both be given [cert: %s, key: %s]", t.Cert, t.Key)
	case !t.enabled() && t.CA != "":
		return errors.New("--trusted-ca-file requires TLS; set --cert-file and --key-file, or --auto-tls")
	case o.ResolverPrefix != "" && o.ResolverTTL < 1:
		return fmt.Errorf("invalid resolver-ttl %d: --resolver-prefix requires a positive --resolver-ttl, in seconds", o.ResolverTTL)
	case o.ResolverPrefix == "" && o.ResolverTTL > 0:
		return errors.New("--resolver-ttl requires --resolver-prefix")
	}
	return nil
}

func (t *TLSOptions) enabled() bool { return t.Cert != "" || t.Auto }

// normalize replaces the values that mean "default", and drops settings that have no effect. etcd's proxy starts with all of them.
func (o *Options) normalize() {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	c, t := &o.Cluster, &o.TLS
	if c.MaxSendBytes <= 0 {
		c.MaxSendBytes = fallbackSendBytes
	}
	c.MaxSendBytes = min(c.MaxSendBytes, math.MaxInt32-overheadBytes) // gRPC sends no larger message
	if c.MaxRecvBytes <= 0 {
		c.MaxRecvBytes = math.MaxInt32
	}
	if t.CRL != "" && t.CA == "" {
		o.Logger.Warn("ignoring --client-crl-file; without --trusted-ca-file, clients present no certificates")
		t.CRL = ""
	}
	if len(t.CipherSuites) > 0 && !t.enabled() {
		o.Logger.Warn("ignoring --listen-cipher-suites; without --cert-file or --auto-tls, the proxy does not serve TLS")
	}
}

// listsProxies reports whether MemberList returns proxies instead of the cluster's members.
func (o *Options) listsProxies() bool { return o.AdvertiseURL != "" || o.ResolverPrefix != "" }
