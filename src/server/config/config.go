package config

import (
	"net/url"
	"strings"
	"time"

	"quoin.dev/server/audit"
	"quoin.dev/server/logging"
	"quoin.dev/storage/layout"
)

// Defaults that other packages and tests refer to by name.
const (
	DefaultName                   = "default"
	DefaultClusterToken           = "etcd-cluster"
	DefaultQuotaBytes             = 2 << 30
	DefaultMaxRequestBytes        = 1572864
	DefaultSnapshotCount          = 10000
	DefaultSnapshotCatchupEntries = 5000
	DefaultListenPeerURL          = "http://localhost:2380"
	DefaultListenClientURL        = "http://localhost:2379"
	ClusterStateNew               = "new"
	ClusterStateExisting          = "existing"
	ClusterStateAuto              = "auto"
	CompactionModePeriodic        = "periodic"
	CompactionModeRevision        = "revision"
	CompactionModeQuota           = "quota"
	unsetInitialCluster           = DefaultName + "=" + DefaultListenPeerURL
	maxElectionTimeout            = 50 * time.Second
	recommendedMaxRequestBytes    = 10 << 20
	maxEntryBytes                 = 511 << 20 // peer.MaxEntryBytes
	recommendedMaxQuotaBytes      = int64(32 << 30)
)

// Config holds all settings of one member. Names, defaults and meanings match etcd 3.7's flags. A duration or size of 0 selects
// the default of the component that uses it, unless the field says otherwise.
//
// Parse returns a complete, valid Config. A program that builds one by hand starts from Default and calls Validate.
type Config struct {
	// Name is the human-readable name that identifies this member in InitialCluster.
	Name string
	// DataDir is the data directory; empty becomes "<name>.etcd".
	DataDir string
	// WALDir is a dedicated WAL directory. If it is empty, the WAL is under DataDir.
	WALDir string

	ListenPeerURLs       []url.URL
	ListenClientURLs     []url.URL
	ListenClientHTTPURLs []url.URL // dedicated HTTP ports; empty: the client port serves gRPC and HTTP
	ListenMetricsURLs    []url.URL // additional ports for /metrics and /health

	Raft       Raft
	Storage    Storage
	Limits     Limits
	Cluster    Cluster
	Discovery  Discovery
	Security   Security
	Compaction Compaction
	Tracing    Tracing
	HTTP       HTTP
	GRPC       GRPC

	Logging logging.Options
	// Audit configures the audit log. An empty path disables it.
	Audit audit.Options
	// Metrics is "basic" or "extensive" (latency histograms of every RPC).
	Metrics string
	// Features are the feature gates that were set, by name. Use Features.Enabled to read one with its default.
	Features Features

	WarningApplyDuration        time.Duration
	WarningUnaryRequestDuration time.Duration
	WatchProgressNotifyInterval time.Duration // 0: 10 minutes; at least 100 ms
	MemoryMlock                 bool
	SocketReusePort             bool
	SocketReuseAddress          bool

	// ConfigFile is the file that the settings came from; empty when they came from flags and variables.
	ConfigFile string

	// Warnings describe deprecated or unusual settings that do not prevent startup. The caller logs them once it has a logger.
	Warnings []Warning
	derived  int // number of trailing Warnings that complete added; the others come from parsing

	explicit     map[string]bool  // flags that the operator set, from any source
	ignored      []ignoredSetting // see CheckBootstrap
	bootstrapErr error            // see CheckBootstrap

	old    []oldSetting    // see translateOld
	obeyed []obeyedSetting // see NewerThan

	emptyClientURLs bool // --advertise-client-urls was given without a value
}

// Raft holds the raft timing and log retention settings.
type Raft struct {
	HeartbeatInterval          time.Duration
	ElectionTimeout            time.Duration
	InitialElectionTickAdvance bool
	PreVote                    bool
	SnapshotCount              uint64 // applied entries between two disk snapshots
	SnapshotCatchupEntries     uint64 // entries kept in the log behind a snapshot for slow followers
	ReadTimeout                time.Duration
	WriteTimeout               time.Duration
}

// ElectionTicks returns the election timeout in heartbeat intervals, the unit that raft uses.
func (r Raft) ElectionTicks() int { return int(r.ElectionTimeout / r.HeartbeatInterval) }

// Storage holds the settings of the WAL, the snapshots and the backend.
type Storage struct {
	MaxSnapshots         uint // .snap files kept; 0 keeps all
	MaxWALs              uint // WAL segments kept; 0 keeps all
	QuotaBytes           int64
	AutoDefrag           bool
	FreelistType         string // "", "array" or "map"
	BatchInterval        time.Duration
	BatchLimit           int
	UnsafeNoFsync        bool
	DefragThresholdMiB   uint // defragment at startup if more space than this is free; 0: never
	ForceNewCluster      bool
	CorruptCheckTime     time.Duration // 0: off
	CompactHashCheckTime time.Duration
	MaxRepairs           uint          // repairs of disk damage in 24 hours; 0: never repair
	ScrubInterval        time.Duration // between two passes over the database and the WAL; 0: off
	DropV2               bool          // discard keys of the v2 API instead of refusing to start
}

// Quota is the effective size limit of the db file in bytes; 0 means no limit.
func (s Storage) Quota() int64 {
	switch {
	case s.QuotaBytes == 0:
		return DefaultQuotaBytes
	case s.QuotaBytes < 0:
		return 0
	}
	return s.QuotaBytes
}

// Limits bound what one client may ask for.
type Limits struct {
	MaxTxnOps            uint
	MaxRequestBytes      uint
	MaxConcurrentStreams uint32
	MaxLearners          int
	// MaxApplyLag is how many committed entries may wait to be applied before requests are rejected. The limit for lease
	// revocations is twice as high.
	MaxApplyLag uint
	// MemoryBudgetBytes is the memory that the member may use in all. 0 detects it from the cgroup and the machine.
	MemoryBudgetBytes int64
}

// Cluster is how the member finds and joins its cluster. The initial settings only matter for a member without a WAL, unless the
// state is "auto". AdvertiseClientURLs is published at every start.
type Cluster struct {
	InitialAdvertisePeerURLs []url.URL
	AdvertiseClientURLs      []url.URL
	InitialCluster           string // "a=http://h1:2380,b=http://h2:2380"
	InitialClusterState      string // "new", "existing" or "auto"
	InitialClusterToken      string
	StrictReconfigCheck      bool
	AutoPromoteLearners      bool
	AutoRejoin               bool
	HoldVersion              bool // keep the cluster version until the migration is finalized
	DowngradeCheckTime       time.Duration

	// These apply to the state "auto".
	SizeFile         string // holds how many members of InitialCluster should form the cluster; empty: all
	BootstrapBackup  string // URL of the backups from which a new cluster starts; empty: it starts without data
	MaxShutdownDelay time.Duration
	ScaleDownWait    time.Duration
}

// Compaction is the automatic compaction of old revisions. Retention is a duration in periodic mode and a count of
// revisions in revision mode; both zero means off. Quota mode is periodic mode that also compacts when the quota is near.
type Compaction struct {
	Mode          string
	Period        time.Duration
	Revisions     int64
	BatchLimit    int
	SleepInterval time.Duration
	Retention     string // the raw flag value; Period and Revisions are derived from it
}

// GRPC is the keepalive policy of the client port.
type GRPC struct {
	KeepAliveMinTime  time.Duration
	KeepAliveInterval time.Duration
	KeepAliveTimeout  time.Duration
}

// HTTP is the browser-facing part of the client port.
type HTTP struct {
	CORS          []string
	HostWhitelist []string
	EnableGateway bool
	EnablePprof   bool
}

// Tracing configures the export of OpenTelemetry spans.
type Tracing struct {
	Enabled      bool
	Address      string
	ServiceName  string
	InstanceID   string
	SamplingRate int // per million
}

// Discovery finds the initial members through another cluster or through DNS.
type Discovery struct {
	Endpoints                                      []string
	Token, SRV, SRVName                            string
	Fallback                                       string
	DialTimeout, RequestTimeout                    time.Duration
	KeepAliveTime, KeepAliveTimeout                time.Duration
	InsecureTransport, InsecureSkipTLSVerify       bool
	CertFile, KeyFile, CAFile, User, Password, URL string
	ServerName                                     string // name to verify in the server certificate; empty: the host
	AuthToken                                      string // instead of User and Password
	MaxRequestBytes, MaxRecvBytes                  int    // 0: the defaults of the client and of quoin
}

// Security holds the TLS and auth token settings.
type Security struct {
	ClientTLS              TLSFiles
	PeerTLS                TLSFiles
	SelfSignedCertValidity uint // years
	CipherSuites           []string
	TLSMinVersion          string
	TLSMaxVersion          string
	AuthToken              string
	AuthTokenTTL           time.Duration
	BcryptCost             uint
	RootPasswordFile       string // empty: authentication is left to the operator
}

// Warning is one line to log at start.
type Warning struct {
	Message string
	Fields  map[string]string
}

// Explicit reports whether the operator set the named flag, on the command line, in the environment or in a file.
func (c *Config) Explicit(flagName string) bool { return c.explicit[flagName] }

// MemberDir is the directory that holds this member's persistent state.
func (c *Config) MemberDir() string { return c.DataDir + "/" + layout.Member }

// SnapDir holds the db file and the snapshots.
func (c *Config) SnapDir() string { return c.MemberDir() + "/" + layout.Snap }

// WALPath is the effective WAL directory.
func (c *Config) WALPath() string {
	if c.WALDir != "" {
		return c.WALDir
	}
	return c.MemberDir() + "/" + layout.WAL
}

// RequestTimeout is how long the member tries to serve one request before it gives up.
func (c *Config) RequestTimeout() time.Duration { return 5*time.Second + 2*c.Raft.ElectionTimeout }

// PeerDialTimeout is how long connecting to a peer may take.
func (c *Config) PeerDialTimeout() time.Duration { return time.Second + c.Raft.ElectionTimeout }

// Strings renders URLs the way they are sent to other members and printed in logs.
func Strings(urls []url.URL) []string {
	out := make([]string, len(urls))
	for i := range urls {
		out[i] = urls[i].String()
	}
	return out
}

func (c *Config) warn(message string, fields ...string) {
	w := Warning{Message: message}
	for i := 0; i+1 < len(fields); i += 2 {
		if w.Fields == nil {
			w.Fields = map[string]string{}
		}
		w.Fields[fields[i]] = fields[i+1]
	}
	c.Warnings = append(c.Warnings, w)
}

// defaultInitialCluster returns the single-member cluster to use when --initial-cluster is not set.
func (c *Config) defaultInitialCluster() string {
	parts := make([]string, len(c.Cluster.InitialAdvertisePeerURLs))
	for i, u := range c.Cluster.InitialAdvertisePeerURLs {
		parts[i] = c.Name + "=" + u.String()
	}
	return strings.Join(parts, ",")
}
