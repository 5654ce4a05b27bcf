package embed

import (
	"net/http"
	"net/url"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"quoin.dev/pkg/transport"

	"quoin.dev/server/config"
)

// Config holds a member's settings for StartEtcd. Build it with NewConfig, ConfigFromFile or AddFlags. Each field's tag names the
// corresponding flag, which docs/settings.md describes. The comments here cover only what differs for an embedded member.
type Config struct {
	Name string `json:"name"`
	// Dir is the data directory. Empty: NAME.etcd in the working directory.
	Dir    string `json:"data-dir"`
	WalDir string `json:"wal-dir"`

	SnapshotCount          uint64 `json:"snapshot-count"`
	SnapshotCatchUpEntries uint64 `json:"snapshot-catchup-entries"`
	MaxSnapFiles           uint   `json:"max-snapshots"`
	MaxWalFiles            uint   `json:"max-wals"`

	// TickMs and ElectionMs are milliseconds.
	TickMs                     uint `json:"heartbeat-interval"`
	ElectionMs                 uint `json:"election-timeout"`
	InitialElectionTickAdvance bool `json:"initial-election-tick-advance"`

	BackendBatchInterval time.Duration `json:"backend-batch-interval"`
	BackendBatchLimit    int           `json:"backend-batch-limit"`
	BackendFreelistType  string        `json:"backend-bbolt-freelist-type"`
	QuotaBackendBytes    int64         `json:"quota-backend-bytes"`
	MaxTxnOps            uint          `json:"max-txn-ops"`
	MaxRequestBytes      uint          `json:"max-request-bytes"`
	MaxConcurrentStreams uint32        `json:"max-concurrent-streams"`

	// ListenPeerUrls and ListenClientUrls may use port 0 to pick a free port; Etcd.Peers and Etcd.Clients report the actual one.
	// They may be empty for a single-member cluster that only this program uses, through v3client.
	ListenPeerUrls, ListenClientUrls, ListenClientHttpUrls []url.URL
	AdvertisePeerUrls, AdvertiseClientUrls                 []url.URL

	// ClientTLSInfo and PeerTLSInfo hold the certificates of the two ports. Their versions narrow the range of TlsMinVersion and
	// TlsMaxVersion. If only one has CipherSuites, they apply to both ports. The member ignores their Logger and never dials with
	// ClientTLSInfo. HandshakeFailure and PeerTLSInfo.EmptyCN are not supported.
	ClientTLSInfo transport.TLSInfo
	ClientAutoTLS bool
	PeerTLSInfo   transport.TLSInfo
	PeerAutoTLS   bool

	SelfSignedCertValidity uint     `json:"self-signed-cert-validity"`
	CipherSuites           []string `json:"cipher-suites"`
	TlsMinVersion          string   `json:"tls-min-version"`
	TlsMaxVersion          string   `json:"tls-max-version"`

	// ClusterState is one of the ClusterStateFlag constants.
	ClusterState          string          `json:"initial-cluster-state"`
	DNSCluster            string          `json:"discovery-srv"`
	DNSClusterServiceName string          `json:"discovery-srv-name"`
	DiscoveryCfg          DiscoveryConfig `json:"discovery-config"`

	// InitialCluster lists the initial members. If it is empty or unchanged from NewConfig, the cluster consists of this member,
	// with its Name and AdvertisePeerUrls.
	InitialCluster      string `json:"initial-cluster"`
	InitialClusterToken string `json:"initial-cluster-token"`
	StrictReconfigCheck bool   `json:"strict-reconfig-check"`

	// AutoCompactionMode is one of the CompactorMode variables.
	AutoCompactionMode      string `json:"auto-compaction-mode"`
	AutoCompactionRetention string `json:"auto-compaction-retention"`

	GRPCKeepAliveMinTime  time.Duration `json:"grpc-keepalive-min-time"`
	GRPCKeepAliveInterval time.Duration `json:"grpc-keepalive-interval"`
	GRPCKeepAliveTimeout  time.Duration `json:"grpc-keepalive-timeout"`
	// GRPCAdditionalServerOptions override the options derived from the other fields.
	GRPCAdditionalServerOptions []grpc.ServerOption `json:"grpc-additional-server-options"`

	SocketOpts transport.SocketOpts `json:"socket-options"`
	PreVote    bool                 `json:"pre-vote"`

	// CORS lists the allowed origins. HostWhitelist lists the allowed Host names for requests without TLS. "*" allows all.
	// Without CORS, web pages of other origins are refused. Without HostWhitelist, clients that are not browsers may use any name.
	CORS          map[string]struct{}
	HostWhitelist map[string]struct{}

	// UserHandlers are additional HTTP handlers on the client port, keyed by http.ServeMux pattern. They can replace the member's
	// own; see Options.Handlers.
	UserHandlers map[string]http.Handler `json:"-"`
	// ServiceRegister adds further services to the gRPC server for clients. While authentication is on, only root may call them.
	ServiceRegister func(*grpc.Server) `json:"-"`

	AuthToken  string `json:"auth-token"`
	BcryptCost uint   `json:"bcrypt-cost"`
	// AuthTokenTTL is in seconds.
	AuthTokenTTL uint `json:"auth-token-ttl"`

	// A CorruptCheckTime of 0 selects the default. If FlagsExplicitlySet contains corrupt-check-time, 0 disables the check.
	CorruptCheckTime                  time.Duration `json:"corrupt-check-time"`
	CompactHashCheckTime              time.Duration `json:"compact-hash-check-time"`
	CompactionBatchLimit              int           `json:"compaction-batch-limit"`
	CompactionSleepInterval           time.Duration `json:"compaction-sleep-interval"`
	WatchProgressNotifyInterval       time.Duration `json:"watch-progress-notify-interval"`
	WarningApplyDuration              time.Duration `json:"warning-apply-duration"`
	BootstrapDefragThresholdMegabytes uint          `json:"bootstrap-defrag-threshold-megabytes"`
	WarningUnaryRequestDuration       time.Duration `json:"warning-unary-request-duration"`
	MaxLearners                       int           `json:"max-learners"`
	ForceNewCluster                   bool          `json:"force-new-cluster"`

	EnablePprof       bool   `json:"enable-pprof"`
	Metrics           string `json:"metrics"`
	ListenMetricsUrls []url.URL
	// ListenMetricsUrlsJSON is a comma-separated list of URLs, for programs that read a Config from JSON. It applies only if
	// ListenMetricsUrls is empty.
	ListenMetricsUrlsJSON string `json:"listen-metrics-urls"`

	EnableDistributedTracing                 bool   `json:"enable-distributed-tracing"`
	DistributedTracingAddress                string `json:"distributed-tracing-address"`
	DistributedTracingServiceName            string `json:"distributed-tracing-service-name"`
	DistributedTracingServiceInstanceID      string `json:"distributed-tracing-instance-id"`
	DistributedTracingSamplingRatePerMillion int    `json:"distributed-tracing-sampling-rate"`

	// ZapLoggerBuilder, if set, supplies the logger; see NewZapLoggerBuilder. The other logging fields must still be valid, and a
	// LogLevel of debug still enables the debug endpoints.
	ZapLoggerBuilder      func(*Config) error `json:"-"`
	Logger                string              `json:"logger"`
	LogLevel              string              `json:"log-level"`
	LogFormat             string              `json:"log-format"`
	LogOutputs            []string            `json:"log-outputs"`
	EnableLogRotation     bool                `json:"enable-log-rotation"`
	LogRotationConfigJSON string              `json:"log-rotation-config-json"`

	EnableGRPCGateway  bool          `json:"enable-grpc-gateway"`
	UnsafeNoFsync      bool          `json:"unsafe-no-fsync"`
	DowngradeCheckTime time.Duration `json:"downgrade-check-time"`
	MemoryMlock        bool          `json:"memory-mlock"`

	// V2Deprecation discards keys of the v2 API if it is "write-only-drop-data" or "gone". Other values have no effect.
	V2Deprecation string `json:"v2-deprecation"`

	// ServerFeatureGate holds the feature gate overrides. Its Set method takes the flag syntax: "Name=true,Name=false".
	ServerFeatureGate config.Features
	// FlagsExplicitlySet names the flags or file keys that were set. It matters only for settings that behave differently when
	// unset.
	FlagsExplicitlySet map[string]bool

	settings *config.Config // parsed from flags or a file, for settings without a field here; may be nil
	logger   *zap.Logger
}

// DiscoveryConfig is the cluster through which the founders of a new one find each other.
type DiscoveryConfig struct {
	Token              string        `json:"token"`
	Endpoints          []string      `json:"endpoints"`
	RequestTimeout     time.Duration `json:"request-timeout"`
	DialTimeout        time.Duration `json:"dial-timeout"`
	KeepAliveTime      time.Duration `json:"keepalive-time"`
	KeepAliveTimeout   time.Duration `json:"keepalive-timeout"`
	MaxCallSendMsgSize int           `json:"max-request-bytes"`
	MaxCallRecvMsgSize int           `json:"max-recv-bytes"`
	Secure             DiscoveryTLS  `json:"secure"`
	Auth               DiscoveryAuth `json:"auth"`
}

// DiscoveryTLS holds the TLS settings for connections to the discovery cluster.
type DiscoveryTLS struct {
	Cert               string `json:"cert"`
	Key                string `json:"key"`
	Cacert             string `json:"cacert"`
	ServerName         string `json:"server-name"`
	InsecureTransport  bool   `json:"insecure-transport"`
	InsecureSkipVerify bool   `json:"insecure-skip-tls-verify"`
}

// DiscoveryAuth holds the credentials for the discovery cluster.
type DiscoveryAuth struct {
	Username string `json:"username"`
	Password string `json:"password"`
	Token    string `json:"token"`
}
