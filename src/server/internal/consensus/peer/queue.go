package peer

import (
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// queue is a channel of messages that is also bounded by the size of their entries. The receiver must call taken for each message.
type queue struct {
	messages chan *raftpb.Message
	maxBytes int64 // 0 = no limit
	bytes    atomic.Int64
}

func newQueue(length int, maxBytes int64) *queue {
	return &queue{messages: make(chan *raftpb.Message, length), maxBytes: maxBytes}
}

// offer queues m unless the queue is full. The bytes are checked without m, so that a message of any size can pass. Messages
// without entries, such as heartbeats, are not subject to that limit.
func (q *queue) offer(m *raftpb.Message) offerResult {
	bytes := q.bytesOf(m)
	if bytes > 0 && q.bytes.Add(bytes)-bytes > q.maxBytes {
		q.bytes.Add(-bytes)
		return offerFull
	}
	select {
	case q.messages <- m:
		return offerTaken
	default:
		q.bytes.Add(-bytes)
		return offerFull
	}
}

func (q *queue) taken(m *raftpb.Message) {
	if bytes := q.bytesOf(m); bytes > 0 {
		q.bytes.Add(-bytes)
	}
}

// bytesOf returns what m counts toward the limit. The entry of a read index request is only a token.
func (q *queue) bytesOf(m *raftpb.Message) (bytes int64) {
	if q.maxBytes == 0 || m.GetType() != raftpb.MsgApp && m.GetType() != raftpb.MsgProp {
		return 0
	}
	for _, e := range m.GetEntries() {
		bytes += int64(len(e.GetData()))
	}
	return bytes
}
