package rpc

import (
	"bytes"
	"sync/atomic"

	"golang.org/x/net/http2"
)

// prefaceMaxBytes holds HTTP/2's client preface with 16 settings.
const prefaceMaxBytes = len(http2.ClientPreface) + frameHeaderBytes + 16*6

// preface collects the first bytes of a connection.
type preface struct {
	seen []byte
	// direct means that the peer seems to be gRPC's Go client. Unlike HTTP/2 proxies, it does not disable server push.
	direct atomic.Bool
}

// fromProxy takes the next bytes, and reports whether they show that the peer is a proxy. HAProxy allows the server to open streams,
// which gRPC has no use for.
func (s *preface) fromProxy(p []byte) bool {
	if len(s.seen) == prefaceMaxBytes {
		return false
	}
	s.seen = append(s.seen, p[:min(len(p), prefaceMaxBytes-len(s.seen))]...)
	frames := http2.NewFramer(nil, bytes.NewReader(bytes.TrimPrefix(s.seen, []byte(http2.ClientPreface))))
	frames.SetMaxReadFrameSize(uint32(prefaceMaxBytes))
	frame, _ := frames.ReadFrame() // an incomplete frame is tried again, and gRPC reports an invalid one
	settings, ok := frame.(*http2.SettingsFrame)
	if !ok {
		return false
	}
	_, setsPush := settings.Value(http2.SettingEnablePush)
	s.direct.Store(!setsPush)
	streams, _ := settings.Value(http2.SettingMaxConcurrentStreams)
	return streams > 0
}
