package gateway

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"
)

// readAhead buffers a body of at most MaxMessageBytes. The returned reader replays the data, and then any read error.
func (g *Gateway) readAhead(w http.ResponseWriter, r *http.Request, control *http.ResponseController) io.ReadCloser {
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout))
	defer relayOf(r.Context()).block(g.bodyBytes(r))()
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, int64(g.options.MaxMessageBytes)))
	if err == nil {
		err = io.EOF
	}
	return io.NopCloser(io.MultiReader(bytes.NewReader(text), errReader{err}))
}

// errReader is a reader that always returns err.
type errReader struct{ err error }

// Read implements io.Reader.
func (f errReader) Read([]byte) (int, error) { return 0, f.err }

// duplexBody is a body that one goroutine reads while another writes the response.
type duplexBody struct {
	io.ReadCloser
	reading chan struct{} // holds a value during a read
	done    chan struct{}
}

func newDuplexBody(body io.ReadCloser) *duplexBody {
	return &duplexBody{ReadCloser: body, reading: make(chan struct{}, 1), done: make(chan struct{})}
}

// Read implements io.Reader.
func (b *duplexBody) Read(p []byte) (int, error) {
	select {
	case b.reading <- struct{}{}:
		defer func() { <-b.reading }()
	case <-b.done:
	}
	select {
	case <-b.done:
		return 0, http.ErrBodyReadAfterClose
	default:
		return b.ReadCloser.Read(p)
	}
}

// end rejects further reads and waits briefly for a read in progress. The server closes the connection if the response ends during
// a body read, which would break the write of a client that is about to send. The wait is short, because the client may send
// nothing until it sees the end of the response.
func (b *duplexBody) end(ctx context.Context) {
	close(b.done)
	select {
	case b.reading <- struct{}{}:
	case <-time.After(bodyLinger):
	case <-ctx.Done():
	}
}
