package raftnode

import (
	"cmp"
	"math"

	"go.etcd.io/raft/v3/raftpb"
)

// Limits bound the memory of entries that are not applied or not synced yet. A single entry passes even if it exceeds a limit.
// The zero value suits a machine with ample memory.
type Limits struct {
	// UncommittedBytes bounds the entries of a leader that are not applied yet; proposals beyond it wait. 0 = 64 MiB.
	UncommittedBytes int64
	// BacklogBytes is the same for a follower; see AwaitCapacity. 0 = no limit.
	BacklogBytes int64
	// UnsyncedBytes bounds the memory of entries that are not in the synced WAL. Beyond it, they are applied only after their sync.
	// 0 = always wait for the sync.
	UnsyncedBytes int64
	// ApplyingBytes bounds the committed entries that Machine has been handed and has not applied. 0 = 32 MiB.
	ApplyingBytes int64
	// InflightBytes bounds the entries sent to one follower before it acknowledges any. 0 = 512 messages of 1 MiB.
	InflightBytes int64
	// WindowBytes bounds this node's own proposals that raft has taken and whose Owner still waits. Small and large proposals have a
	// window each. 0 = no limit.
	WindowBytes int64
	// ForwardedBytes bounds the proposals of other nodes that wait here; more are dropped. 0 = 256 MiB.
	ForwardedBytes int64
	// PendingBytes bounds all proposals that wait here. It is at least 256 MiB.
	PendingBytes int64
}

func (l Limits) withDefaults() Limits {
	const none = math.MaxInt64 / 4
	return Limits{
		UncommittedBytes: cmp.Or(l.UncommittedBytes, maxUncommittedBytes),
		BacklogBytes:     cmp.Or(l.BacklogBytes, none),
		UnsyncedBytes:    l.UnsyncedBytes,
		ApplyingBytes:    cmp.Or(l.ApplyingBytes, maxApplyingBytes),
		InflightBytes:    max(cmp.Or(l.InflightBytes, none), maxMessageBytes), // raft requires room for one message
		WindowBytes:      cmp.Or(l.WindowBytes, none),
		PendingBytes:     l.PendingBytes,
		ForwardedBytes:   cmp.Or(l.ForwardedBytes, maxPendingProposalBytes),
	}
}

func dataBytes(entries []*raftpb.Entry) (bytes int64) {
	for _, e := range entries {
		bytes += int64(len(e.GetData()))
	}
	return bytes
}
