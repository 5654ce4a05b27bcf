package rpc

import (
	"reflect"
	"sync"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
)

// transportStream is the part of gRPC's stream that reads a message in two steps. The public API only reads all of it, which opens the
// flow-control window before the size is known. An embedding program may select a gRPC whose stream lacks these methods.
// Calls then use the public API.
type transportStream interface {
	ReadMessageHeader(prefix []byte) error
	Read(bytes int) (mem.BufferSlice, error)
	RecvCompress() string
}

// streamID returns the HTTP/2 ID of a stream, or 0 if it is not known.
func streamID(s transportStream) uint32 {
	if v := reflect.Indirect(reflect.ValueOf(s)); v.Kind() == reflect.Struct && v.FieldByName("id").CanUint() {
		return uint32(v.FieldByName("id").Uint())
	}
	return 0
}

// privateCheck warns if gRPC lacks the private parts. The zero value does nothing.
type privateCheck struct {
	logger *zap.Logger
	once   sync.Once
}

// observe checks the stream of a call, which is nil if it lacks the methods. The first call tells for all.
func (p *privateCheck) observe(s transportStream) {
	p.once.Do(func() {
		if p.logger != nil && (s == nil || streamID(s) == 0) {
			p.logger.Warn("this gRPC version does not support exact memory accounting; clients can exceed the memory budget",
				zap.String("grpc-version", grpc.Version))
		}
	})
}
