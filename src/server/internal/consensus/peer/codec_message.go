package peer

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/raftwire"
)

// appendSized appends a length-prefixed message. Message streams and the snapshot envelope use this frame.
func appendSized(dst []byte, m *raftpb.Message) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(raftwire.SizeMessage(m)))
	return raftwire.AppendMessage(dst, m)
}

// readSized reads a length-prefixed message of at most limit bytes. The message aliases a buffer that is never overwritten.
func readSized(f *frameReader, limit uint64) (*raftpb.Message, error) {
	data, err := f.sized(limit)
	if err != nil {
		return nil, err
	}
	m := new(raftpb.Message)
	return m, raftwire.UnmarshalMessage(data, m)
}

// messageEncoder writes the frames of message streams. Each frame is self-contained.
type messageEncoder struct{}

func (messageEncoder) encode(dst []byte, m *raftpb.Message) []byte { return appendSized(dst, m) }

type messageDecoder struct {
	frames *frameReader
}

func (d *messageDecoder) decode() (*raftpb.Message, error) { return readSized(d.frames, maxFrameBytes) }
