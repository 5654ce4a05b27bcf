package grpcproxy

import (
	"google.golang.org/grpc/mem"

	"quoin.dev/pkg/vtcodec"
)

// message is an encoded message. The proxy forwards the raw bytes of messages that it need not inspect.
type message struct {
	data mem.BufferSlice
	// retained is set if the message can be sent more than once, such as a read that is retried on another member. Its receiver
	// must free it. Sending frees any other message.
	retained bool
}

// MarshalBuffers implements vtcodec.BufferMarshaler. gRPC frees what it returns.
func (m *message) MarshalBuffers() (mem.BufferSlice, error) {
	if m.retained {
		m.data.Ref()
	}
	return m.data, nil
}

func (m *message) free() { m.data.Free() }

// codec extends vtcodec.Codec to unmarshal into a *message.
type codec struct{ vtcodec.Codec }

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if m, ok := v.(*message); ok {
		data.Ref()
		m.data = data
		return nil
	}
	return c.Codec.Unmarshal(data, v)
}
