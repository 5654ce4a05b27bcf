package jsonapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/coder/websocket"
)

// bearer is the subprotocol that web pages use to pass a token, since browsers cannot set WebSocket headers. The token is the
// second offered subprotocol.
const bearer = "Bearer"

func wantsSocket(r *http.Request) bool {
	return headerHas(r.Header, "Connection", "upgrade") && headerHas(r.Header, "Upgrade", "websocket")
}

// headerHas looks for one word in the comma-separated lists of a header.
func headerHas(h http.Header, name, word string) bool {
	return slices.ContainsFunc(headerTokens(h, name), func(w string) bool { return strings.EqualFold(w, word) })
}

func headerTokens(h http.Header, name string) (all []string) {
	for _, line := range h.Values(name) {
		for word := range strings.SplitSeq(line, ",") {
			all = append(all, strings.TrimSpace(word))
		}
	}
	return all
}

// serveSocket serves one request over a WebSocket. Each incoming message is a request message, and each response line is sent as a
// message. Closing the socket cancels the request.
func (g *Gateway) serveSocket(w http.ResponseWriter, r *http.Request) {
	// The origin has already been checked. Response headers that were set earlier do not apply to an upgrade.
	clear(w.Header())
	socket, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{bearer}, InsecureSkipVerify: true})
	if err != nil {
		return // Accept has written the error response
	}
	defer func() { _ = socket.CloseNow() }()
	// The socket notices its limit one byte late, and a newline follows each message. The decoder must not reach its own first.
	socket.SetReadLimit(int64(g.options.MaxMessageBytes - 2))
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()

	streaming := g.streaming[r.URL.Path]
	body, messages := io.Pipe()
	defer func() { _ = body.Close() }()
	go func() {
		defer cancel()
		messages.CloseWithError(receive(ctx, socket, messages, streaming))
	}()
	lines := &socketWriter{ctx: ctx, socket: socket, header: http.Header{}}
	callCtx, call := newCall(ctx)
	defer call.cancel()
	r = asRequest(r.WithContext(callCtx), socket.Subprotocol(), body)
	if streaming {
		r.Body = &streamBody{body, call, relayOf(ctx)}
	} else {
		unread := *r
		r.Body = &lateBody{read: sync.OnceValues(func() (io.ReadCloser, error) { return g.readAhead(lines, &unread) })}
	}
	g.mux.ServeHTTP(lines, r)
	lines.finish()
	if ctx.Err() == nil {
		_ = socket.Close(websocket.StatusNormalClosure, "")
	}
}

// lateBody reads ahead only once a handler wants the message, so that a wrong path is reported without one.
type lateBody struct {
	read    func() (io.ReadCloser, error)
	refusal error // of the budget; the handler reports it as an invalid request
}

// Read implements io.Reader.
func (b *lateBody) Read(p []byte) (int, error) {
	body, err := b.read()
	if b.refusal = err; err != nil {
		return 0, err
	}
	return body.Read(p)
}

// Close implements io.Closer.
func (*lateBody) Close() error { return nil }

// receive copies messages to a pipe until the socket closes. It closes the pipe after the first message if the request is not a
// stream, or if that message is empty, like an empty request body. It also closes the pipe after truncated JSON, since the next
// message is not a continuation.
func receive(ctx context.Context, socket *websocket.Conn, to *io.PipeWriter, stream bool) error {
	for first, open := true, true; ; first = false {
		_, message, err := socket.Reader(ctx)
		if err != nil {
			return err
		}
		if !open {
			if _, err := io.Copy(io.Discard, message); err != nil {
				return err
			}
			continue
		}
		empty, truncated, err := forward(message, to)
		switch {
		case err != nil:
			return err
		case truncated:
			open = false
			_ = to.CloseWithError(io.ErrUnexpectedEOF)
		case !stream || first && empty:
			open = false
			_ = to.Close()
		}
	}
}

// forward copies a message as it arrives, so that its reader can charge it. It reports whether the message has no JSON value, or ends
// in the middle of one.
func forward(message io.Reader, to io.Writer) (empty, truncated bool, err error) {
	copied := io.TeeReader(io.MultiReader(message, strings.NewReader("\n")), to)
	decoder := json.NewDecoder(copied)
	end := decoder.Decode(new(skipped))
	empty = errors.Is(end, io.EOF)
	for end == nil {
		end = decoder.Decode(new(skipped))
	}
	_, err = io.Copy(io.Discard, copied) // what follows a syntax error
	return empty, errors.Is(end, io.ErrUnexpectedEOF), err
}

// skipped is a JSON value that is not kept.
type skipped struct{}

// UnmarshalJSON implements json.Unmarshaler.
func (skipped) UnmarshalJSON([]byte) error { return nil }

// asRequest converts a WebSocket upgrade to the equivalent POST request.
func asRequest(r *http.Request, subprotocol string, body io.ReadCloser) *http.Request {
	r = r.Clone(r.Context())
	r.Method, r.Body, r.ContentLength = http.MethodPost, body, -1
	if offered := headerTokens(r.Header, "Sec-WebSocket-Protocol"); subprotocol == bearer && len(offered) == 2 {
		r.Header.Set("Authorization", bearer+" "+offered[1])
	}
	for _, name := range []string{"Connection", "Upgrade", "Sec-WebSocket-Key", "Sec-WebSocket-Version", "Sec-WebSocket-Protocol", "Sec-WebSocket-Extensions"} {
		r.Header.Del(name)
	}
	return r
}

// socketWriter is an http.ResponseWriter that sends each line as a text message.
type socketWriter struct {
	ctx    context.Context
	socket *websocket.Conn
	header http.Header
	line   []byte
}

// Header implements http.ResponseWriter. The headers are never sent.
func (s *socketWriter) Header() http.Header { return s.header }

// WriteHeader implements http.ResponseWriter. It ignores the status, since the body reports errors.
func (s *socketWriter) WriteHeader(int) {}

// Write implements http.ResponseWriter.
func (s *socketWriter) Write(p []byte) (int, error) {
	s.line = append(s.line, p...)
	for {
		line, rest, whole := bytes.Cut(s.line, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		if err := s.send(line); err != nil {
			return 0, err
		}
		s.line = rest
	}
}

// Flush implements http.Flusher. Write has already sent every complete line.
func (s *socketWriter) Flush() {}

// finish sends any remaining text without a newline, such as an error.
func (s *socketWriter) finish() {
	if len(s.line) > 0 {
		_ = s.send(s.line)
	}
}

func (s *socketWriter) send(line []byte) error {
	defer relayOf(s.ctx).writing(len(line))()
	return s.socket.Write(s.ctx, websocket.MessageText, line)
}
