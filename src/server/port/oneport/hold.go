package oneport

import (
	"bytes"

	"golang.org/x/net/http2"
)

// quoinGreeting is how quoin's client begins a connection: its only setting is a stream window of 4 MiB.
const quoinGreeting = http2.ClientPreface + "\x00\x00\x06\x04\x00\x00\x00\x00\x00" + "\x00\x04\x00\x40\x00\x00"

// holds reports whether an HTTP/2 connection that has sent these bytes still waits for its handshake.
func (p *Port) holds(sent []byte) bool {
	select {
	case <-p.GRPC.closed:
		return false
	default:
		return p.options.Hold() && awaitsSettings(sent)
	}
}

// awaitsSettings reports whether the first bytes of a connection may be those of a gRPC client other than quoin's. Such a client
// uses an endpoint only after the server's SETTINGS. An HTTP client or a proxy sends its request at once.
func awaitsSettings(first []byte) bool {
	if bytes.HasPrefix(first, []byte(quoinGreeting)) {
		return false
	}
	var frames frameScanner
	isRequest := func(kind http2.FrameType, _ bool) bool { return kind == http2.FrameHeaders }
	return len(frames.scan(nil, first[min(len(first), len(http2.ClientPreface)):], isRequest)) == 0
}
