package grpcproxy

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// Protobuf field numbers. The header has the same number in every response.
const (
	headerField   = 1
	revisionField = 3 // of the header
)

// revisionOf returns the revision in the header of an encoded response, and 0 if there is none.
func revisionOf(response mem.BufferSlice) int64 {
	if len(response) == 0 {
		return 0
	}
	encoded := response[0].ReadOnlyData()
	if len(response) > 1 {
		encoded = response.Materialize()
	}
	for len(encoded) > 0 {
		number, kind, n := protowire.ConsumeTag(encoded)
		if n < 0 {
			return 0
		}
		encoded = encoded[n:]
		if number == headerField && kind == protowire.BytesType {
			header, _ := protowire.ConsumeBytes(encoded)
			return int64(varint(header, revisionField))
		}
		if n = protowire.ConsumeFieldValue(number, kind, encoded); n < 0 {
			return 0
		}
		encoded = encoded[n:]
	}
	return 0
}

// varint returns a field of a message that has only varint fields.
func varint(message []byte, wanted protowire.Number) uint64 {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 || kind != protowire.VarintType {
			return 0
		}
		value, m := protowire.ConsumeVarint(message[n:])
		if m < 0 || number == wanted {
			return value
		}
		message = message[n+m:]
	}
	return 0
}
