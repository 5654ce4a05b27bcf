package memlimit

// Shares are the sizes of a member's own buffers. They add up to about 15% of the budget. Each grows with the budget until more
// would not make the member faster, and each lets a request of the maximum size pass.
type Shares struct {
	// SnapshotAfterBytes of applied entries make a snapshot due. As many again may be applied while it is being saved.
	SnapshotAfterBytes int64
	// CatchupBytes of entries stay in memory after a snapshot, for slow followers.
	CatchupBytes int64
	// UncommittedBytes bounds the entries that a leader has appended but not applied, and BacklogBytes those of a follower.
	UncommittedBytes, BacklogBytes int64
	// ApplyingBytes of those are applied in one batch.
	ApplyingBytes int64
	// WindowBytes of those may be proposals of one member.
	WindowBytes int64
	// ForwardedBytes bounds the proposals of other members that wait at the leader.
	ForwardedBytes int64
	// ProposedBytes is more than the requests that clients may hold together. It is no buffer: their budget covers it.
	ProposedBytes int64
	// PeerBytes bounds the entries in flight to one peer. They are mostly those of the raft log, not copies.
	PeerBytes int64
	// WriteBufferBytes bounds the changes that are not in the database file yet. bbolt needs as much again to write them.
	WriteBufferBytes int64
	// StallBytes is how far a member may be ahead of its disk: the log and the write buffer may each grow by that much. It is not part
	// of the 15%: clients have less memory while it is used.
	StallBytes int64
	// WatchBytes bounds the changes that wait to be matched against watchers.
	WatchBytes int64
}

// Divide returns the shares of a budget.
func Divide(l Limit, maxRequestBytes int64) Shares {
	perMille := func(n int64) int64 { return l.TargetBytes() / 1000 * n }
	// Two requests fit, so that a large one does not have to wait for a moment without any small one.
	unapplied := max(perMille(20), 2*maxRequestBytes)
	return Shares{
		SnapshotAfterBytes: min(perMille(15), 256<<20),
		CatchupBytes:       perMille(15),
		UncommittedBytes:   min(unapplied, 64<<20),
		BacklogBytes:       unapplied,
		ApplyingBytes:      min(perMille(5), 32<<20),
		WindowBytes:        perMille(10),
		ForwardedBytes:     min(max(perMille(25), 4*maxRequestBytes), 256<<20), // the windows of four followers, with UncommittedBytes
		ProposedBytes:      l.Bytes / 1000 * 80,                                // the only share whose excess is refused
		PeerBytes:          unapplied,
		WriteBufferBytes:   min(perMille(15), 64<<20),
		StallBytes:         min(perMille(100), 256<<20),
		WatchBytes:         perMille(20),
	}
}

// ServerLogBytes returns the size of the queue of one server log output.
func (l Limit) ServerLogBytes() int64 { return min(l.TargetBytes()/200, 8<<20) }
