package relay

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// The size of HPACK's table at the start of a connection (RFC 9113, section 6.5.2), and the largest that the relay follows.
const initialTableBytes, maxTableBytes = 4096, 1 << 20

// isHTTP2 recognizes the client's preface, or the length of the server's first frame.
func (p *pipe) isHTTP2(in *bufio.Reader) bool {
	start, err := in.Peek(2)
	if p.requests {
		return string(start) == http2.ClientPreface[:2]
	}
	return err == nil && start[0] == 0
}

// decodeHTTP2 forwards whole frames until the input is something else.
func (p *pipe) decodeHTTP2(in *bufio.Reader) {
	var raw bytes.Buffer
	defer func() { p.pending = append(p.pending, raw.Bytes()...) }()
	if p.requests {
		if _, err := io.CopyN(&raw, in, int64(len(http2.ClientPreface))); err != nil || raw.String() != http2.ClientPreface {
			return
		}
	}
	framer := http2.NewFramer(nil, io.TeeReader(in, &raw))
	framer.ReadMetaHeaders = hpack.NewDecoder(initialTableBytes, nil)
	framer.ReadMetaHeaders.SetAllowedMaxDynamicTableSize(maxTableBytes)
	for {
		p.pending = append(p.pending, raw.Bytes()...)
		raw.Reset()
		frame, err := framer.ReadFrame()
		if _, ok := errors.AsType[http2.StreamError](err); ok {
			continue
		}
		if err != nil {
			return
		}
		if watchRequest := p.observe(frame); watchRequest && p.hold(raw.Bytes()) {
			raw.Reset()
		}
	}
}

// observe tracks the calls of the connection, and reports whether the frame carries a watch request.
func (p *pipe) observe(frame http2.Frame) (watchRequest bool) {
	id := frame.Header().StreamID
	switch f := frame.(type) {
	case *http2.RSTStreamFrame:
		if p.requests {
			p.cancel(id)
		} else {
			p.end(id, "the stream was reset")
		}
	case *http2.PingFrame:
		if p.requests && !f.IsAck() {
			p.locked(func() { p.pinged = p.lost })
		}
	case *http2.MetaHeadersFrame:
		p.observeHeaders(f)
	case *http2.DataFrame:
		call := p.find(id)
		switch {
		case call == nil:
			return false
		case p.requests:
			call.requests.Write(f.Data())
			return call.watching
		case call.failure == "":
			call.responses.Write(f.Data())
		case len(call.failure) < maxErrorBytes:
			call.failure += string(f.Data())
		}
		if f.StreamEnded() { // JSON has no trailers
			p.end(id, call.failure)
		}
	}
	return false
}

func (p *pipe) observeHeaders(f *http2.MetaHeadersFrame) {
	if path := f.PseudoValue("path"); path != "" {
		p.begin(f.StreamID, f.PseudoValue("method"), path, header(f, "grpc-timeout") != "")
	}
	call := p.find(f.StreamID)
	if p.requests || call == nil {
		return
	}
	if status := f.PseudoValue("status"); status > "200" {
		call.failure = status + " "
	}
	if f.StreamEnded() {
		p.end(f.StreamID, call.failure+header(f, "grpc-message"))
	}
}

func header(f *http2.MetaHeadersFrame, name string) string {
	for _, field := range f.Fields {
		if field.Name == name {
			return field.Value
		}
	}
	return ""
}

// heldFrames are the delayed DATA frames of a connection's watch streams. Other streams may overtake them, because they share no HPACK
// state. The server's flow control window bounds them.
type heldFrames struct {
	mu     sync.Mutex // is held while the frames are sent, so that later ones follow them; it is taken before the network's lock
	frames []byte
}

// hold takes over a frame if watch requests are delayed.
func (p *pipe) hold(frame []byte) (held bool) {
	p.held.mu.Lock()
	defer p.held.mu.Unlock()
	first := len(p.held.frames) == 0
	p.locked(func() { held = p.net.rules.HoldWatches || !first })
	if !held || p.flush() != nil { // The stream's headers must go first.
		return false
	}
	p.held.frames = append(p.held.frames, frame...)
	if first {
		go p.release()
	}
	return true
}

func (p *pipe) release() {
	p.passWatch()
	p.held.mu.Lock()
	defer p.held.mu.Unlock()
	if p.pass(true) {
		_, _ = p.to.Write(p.held.frames) // The other direction notices a broken connection.
	}
	p.held.frames = nil
}
