package embed

import (
	"errors"
	"math"
	"strings"
	"time"

	"quoin.dev/pkg/tlsutil"

	"quoin.dev/server/config"
	"quoin.dev/server/logging"
)

// Values of Config.ClusterState.
const (
	ClusterStateFlagNew      = "new"      // create a new cluster
	ClusterStateFlagExisting = "existing" // join a cluster that has already added this member
)

// Values of Config.AutoCompactionMode.
var (
	CompactorModePeriodic = config.CompactionModePeriodic // retention is a duration, such as "1h"
	CompactorModeRevision = config.CompactionModeRevision // retention is a number of revisions, such as "1000"
)

// Values of Config.LogOutputs that are not paths of files.
const (
	DefaultLogOutput = logging.OutputDefault // stderr
	JournalLogOutput = logging.OutputJournal
	StdErrLogOutput  = logging.OutputStderr
	StdOutLogOutput  = logging.OutputStdout
)

// Defaults that NewConfig sets.
const (
	DefaultName                          = "default"
	DefaultMaxSnapshots                  = 5
	DefaultMaxWALs                       = 5
	DefaultMaxTxnOps                     = uint(128)
	DefaultMaxRequestBytes               = 1.5 * 1024 * 1024
	DefaultMaxConcurrentStreams          = math.MaxUint32
	DefaultWarningApplyDuration          = 100 * time.Millisecond
	DefaultWarningUnaryRequestDuration   = 300 * time.Millisecond
	DefaultGRPCKeepAliveMinTime          = 5 * time.Second
	DefaultGRPCKeepAliveInterval         = 2 * time.Hour
	DefaultGRPCKeepAliveTimeout          = 20 * time.Second
	DefaultDowngradeCheckTime            = 5 * time.Second
	DefaultAutoCompactionMode            = "periodic"
	DefaultAutoCompactionRetention       = "0"
	DefaultAuthToken                     = "simple"
	DefaultCompactHashCheckTime          = time.Minute
	DefaultLoggingFormat                 = "json"
	DefaultLogRotationConfig             = `{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`
	DefaultDiscoveryDialTimeout          = 2 * time.Second
	DefaultDiscoveryRequestTimeOut       = 5 * time.Second
	DefaultDiscoveryKeepAliveTime        = 2 * time.Second
	DefaultDiscoveryKeepAliveTimeOut     = 6 * time.Second
	DefaultDiscoveryInsecureTransport    = true
	DefaultSelfSignedCertValidity        = 1
	DefaultTLSMinVersion                 = string(tlsutil.TLSVersion12)
	DefaultListenPeerURLs                = config.DefaultListenPeerURL
	DefaultListenClientURLs              = config.DefaultListenClientURL
	DefaultDistributedTracingAddress     = "localhost:4317"
	DefaultDistributedTracingServiceName = "etcd"
	DefaultStrictReconfigCheck           = true
)

// Default advertise URLs.
var (
	DefaultInitialAdvertisePeerURLs = config.DefaultListenPeerURL
	DefaultAdvertiseClientURLs      = config.DefaultListenClientURL
)

// ServerFeatureGateFlagName is the flag for Config.ServerFeatureGate.
const ServerFeatureGateFlagName = "feature-gates"

// Errors of Validate and StartEtcd that programs can tell apart.
var (
	// ErrConflictBootstrapFlags: more than one of InitialCluster, DiscoveryCfg.Endpoints and DNSCluster is set.
	ErrConflictBootstrapFlags = errors.New(`multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"`)
	// ErrUnsetAdvertiseClientURLsFlag: --listen-client-urls is set without --advertise-client-urls.
	ErrUnsetAdvertiseClientURLsFlag = errors.New("--advertise-client-urls is required when --listen-client-urls is set explicitly")
	// ErrLogRotationInvalidLogOutput: EnableLogRotation needs one file in LogOutputs.
	ErrLogRotationInvalidLogOutput = errors.New("--log-outputs requires a single file path when --log-rotate-config-json is defined")
	// ErrMissingClientTLSInfoForMetricsURL: a URL of ListenMetricsUrls is secure, and ClientTLSInfo has no certificate.
	ErrMissingClientTLSInfoForMetricsURL = errors.New("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url")
)

// toSentinel maps a config error to its exported error variable, if there is one. It matches by prefix, since a hint may follow.
func toSentinel(err error) error {
	for _, variable := range []error{ErrConflictBootstrapFlags, ErrUnsetAdvertiseClientURLsFlag, ErrLogRotationInvalidLogOutput} {
		if err != nil && strings.HasPrefix(err.Error(), variable.Error()) {
			return variable
		}
	}
	return err
}
