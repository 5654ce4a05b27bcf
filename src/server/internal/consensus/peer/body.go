package peer

import (
	"context"
	"io"
	"net/http"
	"time"
)

// requestContext returns a context that is cancelled when the request ends or the transport stops. The caller must call release.
func (t *Transport) requestContext(r *http.Request) (ctx context.Context, release func()) {
	ctx, cancel := context.WithCancel(r.Context())
	unhook := onDone(t.ctx, cancel)
	return ctx, func() {
		unhook()
		cancel()
	}
}

// onDone calls f when ctx is done, unless unhook is called first. Once unhook returns, f is not running and will not run.
func onDone(ctx context.Context, f func()) (unhook func()) {
	ran := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ran)
		f()
	})
	return func() {
		if !stop() {
			<-ran
		}
	}
}

// limitBody wraps the request body with a size limit and a deadline per read, so a large body may be slow but must not stall.
// Reads fail once the transport stops. The caller must call release.
func (t *Transport) limitBody(w http.ResponseWriter, r *http.Request, limit int64) (body io.Reader, release func()) {
	b := &deadlineBody{
		ctx:     t.ctx,
		body:    http.MaxBytesReader(w, r.Body, limit),
		control: http.NewResponseController(w),
		timeout: t.cfg.ReadTimeout,
	}
	return b, onDone(t.ctx, func() { b.setDeadline(time.Unix(1, 0)) })
}

// deadlineBody is a request body with a deadline for each read.
type deadlineBody struct {
	ctx     context.Context
	body    io.Reader
	control *http.ResponseController
	timeout time.Duration
}

// Read implements io.Reader.
func (b *deadlineBody) Read(p []byte) (int, error) {
	b.setDeadline(time.Now().Add(b.timeout))
	// Check the context after setting the deadline, so that a concurrent Stop is not missed.
	if err := b.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := b.body.Read(p)
	if err == io.EOF {
		// Clear the deadline, because the server keeps reading the connection to detect a disconnect. After any other error the
		// deadline stays, so that the server does not block while it drains the body.
		b.setDeadline(time.Time{})
	}
	return n, err
}

func (b *deadlineBody) setDeadline(at time.Time) {
	// Ignore the error from a writer without deadline support, such as a test's recorder.
	_ = b.control.SetReadDeadline(at)
}
