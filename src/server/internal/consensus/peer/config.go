package peer

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"
)

// Raft is the local consensus node that the transport serves. All methods may be called from many goroutines.
type Raft interface {
	// Process passes a received message to raft. It may block until ctx is done. Separate goroutines deliver proposals (MsgProp),
	// so a proposal that waits for a leader delays only other proposals.
	Process(ctx context.Context, m *raftpb.Message) error
	// IsRemoved reports whether id has been permanently removed from the cluster.
	IsRemoved(id uint64) bool
	// ReportUnreachable says that a message to id was lost. It must not block.
	ReportUnreachable(id uint64)
	// ReportUnsent reports that no part of proposal m was sent or will be sent. It must not block.
	ReportUnsent(m *raftpb.Message)
	// ReportSnapshot reports whether a snapshot was sent to id successfully. It must not block.
	ReportSnapshot(id uint64, ok bool)
	// ReportGone reports that id has disconnected and refuses new connections. Either its process has exited or its host blocks
	// access to it. It must not block.
	ReportGone(id uint64)
}

// SnapshotDir stores the database of a received snapshot; it returns once the bytes are durable.
type SnapshotDir interface {
	SaveDB(r io.Reader, index uint64) (int64, error)
}

// Dialer opens the connections to other members; network is "tcp" or "unix".
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Gate decides which process may exchange raft messages with the local member in the name of another member.
type Gate interface {
	// Process identifies the local process.
	Process() string
	// Admit checks what another member sent as its Process. It may block until ctx is done. The context that it returns ends when the
	// permission is revoked.
	Admit(ctx context.Context, id uint64, process string) (context.Context, error)
}

// openGate is the default Gate. It admits everybody.
type openGate struct{}

func (openGate) Process() string { return "" }

func (openGate) Admit(context.Context, uint64, string) (context.Context, error) {
	return context.Background(), nil
}

// Config is what a transport needs. Fields without a default are required.
type Config struct {
	LocalID   uint64
	ClusterID uint64
	// PeerURLs are the local member's peer URLs. Each request carries them, so that a member that does not know the local one yet
	// can respond.
	PeerURLs []string
	// Version is the local API version and MinVersion the oldest cluster version it can join, both "major.minor.patch".
	Version    string
	MinVersion string
	// Software names the local implementation in the format of the HTTP Server header, such as quoin/0.1.0. If it is empty, the
	// header is omitted, as in etcd.
	Software string

	Raft        Raft
	SnapshotDir SnapshotDir
	// Gate may be nil.
	Gate Gate

	// TLS returns the client configuration for https and unixs URLs. It is called for each connection. nil = Go's defaults.
	TLS func() *tls.Config
	// Secured, if set, gets each outgoing TLS connection after its handshake.
	Secured func(*tls.Conn)
	// Dialer is the network to dial through; nil = the operating system's.
	Dialer Dialer

	// DialTimeout bounds connecting and then the TLS handshake, but not DNS; 0 = 2 s. etcd takes 1 s plus the election timeout.
	DialTimeout time.Duration
	// ReadTimeout is how long a stream may be silent before it counts as broken; 0 = 5 s. A third of it is the period
	// of the link heartbeats, so all members of a cluster should have about the same.
	ReadTimeout time.Duration
	// WriteTimeout is how long one write of at most 1 MiB to a stream may take, and how long a request may make no progress; 0 = 5 s.
	WriteTimeout time.Duration
	// SnapshotLimitBytes is the largest database accepted from another member; 0 = no limit.
	SnapshotLimitBytes int64

	// QueueBytes bounds the entries in each queue of messages to or from a peer; 0 = only the number of messages is bounded.
	QueueBytes int64
	// AwaitCapacity is called before an append with entries is passed to Raft. While it blocks, no further appends are read from that
	// peer, but other messages are. It may be nil.
	AwaitCapacity func(context.Context)
	// ProcessNeverBlocks lets the reader of a stream call Raft.Process itself, which saves a goroutine switch for each message.
	ProcessNeverBlocks bool
	// MaxConnsPerHost bounds the connections of NewRoundTripper to one member; further requests wait. 0 = no limit.
	MaxConnsPerHost int

	// Logger may be nil.
	Logger *zap.Logger
	// Observer may be nil.
	Observer Observer
	// OnProbe is called after each successful probe. waited counts from when the probe was due, so a pause of the local process delays
	// all peers alike. Neither time includes connecting. It may be nil, and must not block.
	OnProbe func(id uint64, roundTrip, waited time.Duration)
	// OnRemoved is called once for each member that reports that the local one was removed from the cluster. It must not wait for
	// Stop. May be nil.
	OnRemoved func(by uint64)
}

// MaxEntryBytes is the size of the largest raft entry that can be sent to a peer. It leaves room for the message around it.
const MaxEntryBytes = maxFrameBytes - 1<<20

// Limits of the protocol. They are part of etcd's behaviour, except where a comment says otherwise.
const (
	streamQueueLen   = 4096 // messages waiting for one stream
	receiveQueueLen  = 4096 // received messages waiting for raft, and as many proposals
	pipelineQueueLen = 64
	pipelineWorkers  = 4
	maxBatch         = 2048             // messages written before a flush is forced
	redialInterval   = time.Second / 10 // at most one attempt per stream in this time
	maxFrameBytes    = 512 << 20
	maxEnvelopeBytes = 64 << 20 // the raft message ahead of a snapshot's database
	maxSnapshots     = 16       // being sent at a time

	// Limits that etcd does not have.
	maxSnapshotsReceived = 4               // being received at a time
	maxRemotes           = 64              // members known only from their requests
	maxRemoteURLs        = 16              // URLs accepted from such a member
	snapshotReplyTimeout = 5 * time.Minute // for the receiver to read on, or to sync and process a small database
	writeChunkBytes      = 1 << 20         // one write under one deadline
	batchBytes           = 64 << 10        // encoded bytes that are written without waiting for the rest of the batch
	keptBufferBytes      = 1 << 20         // a larger encoding buffer is freed after use
	maxReplyBytes        = 64 << 10        // of a response body
	defaultSnapshotLimit = int64(1) << 62  // bytes; more than any disk holds
	defaultDialTimeout   = 2 * time.Second
	defaultStreamTimeout = 5 * time.Second
)

// withDefaults fills in the optional fields.
func (c Config) withDefaults() Config {
	if c.DialTimeout == 0 {
		c.DialTimeout = defaultDialTimeout
	}
	if c.ReadTimeout == 0 {
		c.ReadTimeout = defaultStreamTimeout
	}
	if c.WriteTimeout == 0 {
		c.WriteTimeout = defaultStreamTimeout
	}
	if c.SnapshotLimitBytes == 0 {
		c.SnapshotLimitBytes = defaultSnapshotLimit
	}
	if c.Dialer == nil {
		c.Dialer = &net.Dialer{KeepAlive: 30 * time.Second}
	}
	if c.Logger == nil {
		c.Logger = zap.NewNop()
	}
	if c.Gate == nil {
		c.Gate = openGate{}
	}
	if c.OnProbe == nil {
		c.OnProbe = func(uint64, time.Duration, time.Duration) {}
	}
	if c.Observer == nil {
		c.Observer = noObserver{}
	}
	return c
}
