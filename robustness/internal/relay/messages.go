package relay

import (
	"bytes"
	"encoding/binary"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

const (
	// maxMessageBytes bounds a message that is decoded. The rest of a body with a larger one is only forwarded.
	maxMessageBytes = 16 << 20
	// grpcPrefixBytes is the compression flag and the length that precede a gRPC message.
	grpcPrefixBytes = 5
)

// messages splits the body of a request or a response into messages. The zero value ignores the body.
type messages struct {
	call      *call
	json      bool
	wrapped   bool // each message is a result or an error, as in the gateway's streams
	prototype proto.Message
	handle    func(proto.Message)
	buffer    []byte
}

// Write never fails.
func (m *messages) Write(data []byte) (int, error) {
	if len(m.buffer) > maxMessageBytes {
		m.call.opaque()
		m.handle, m.buffer = nil, nil
	}
	if m.handle == nil {
		return len(data), nil
	}
	m.buffer = append(m.buffer, data...)
	next := m.nextGRPC
	if m.json {
		next = m.nextJSON
	}
	for encoded, ok := next(); ok; encoded, ok = next() {
		m.decode(encoded)
	}
	return len(data), nil
}

func (m *messages) decode(encoded []byte) {
	unmarshal := proto.Unmarshal
	if m.json {
		unmarshal = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal
	}
	var wrapper struct{ Result, Error json.RawMessage }
	if m.wrapped && json.Unmarshal(encoded, &wrapper) == nil {
		encoded = wrapper.Result
	}
	switch message := m.prototype.ProtoReflect().New().Interface(); {
	case wrapper.Error != nil:
		m.call.conn.end(m.call.id, string(wrapper.Error))
	case unmarshal(encoded, message) != nil: // This includes gzip, whose first byte is an invalid tag.
		m.call.opaque()
	default:
		m.handle(message)
	}
}

func (m *messages) nextGRPC() (encoded []byte, ok bool) {
	if len(m.buffer) < grpcPrefixBytes {
		return nil, false
	}
	end := grpcPrefixBytes + int64(binary.BigEndian.Uint32(m.buffer[1:]))
	if int64(len(m.buffer)) < end {
		return nil, false
	}
	encoded, m.buffer = m.buffer[grpcPrefixBytes:end], m.buffer[end:]
	return encoded, true
}

func (m *messages) nextJSON() ([]byte, bool) {
	var encoded json.RawMessage
	d := json.NewDecoder(bytes.NewReader(m.buffer))
	// The first test avoids parsing a large message again for each of its parts.
	if !bytes.HasSuffix(bytes.TrimSpace(m.buffer), []byte("}")) || d.Decode(&encoded) != nil {
		return nil, false
	}
	m.buffer = m.buffer[d.InputOffset():]
	return encoded, true
}
