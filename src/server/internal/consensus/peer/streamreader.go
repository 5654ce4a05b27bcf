package peer

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"syscall"
	"time"

	"go.uber.org/zap"
)

// errorLogInterval is how often a persistent error is logged again. Log sampling may have dropped even its first occurrence.
const errorLogInterval = time.Minute

// streamReader keeps one stream of a peer dialled and reads it.
type streamReader struct {
	p    *peer
	kind streamKind
	log  *zap.Logger
	// lastError is the last error logged. It keeps a member that is down from flooding the log.
	lastError  string
	lastLogged time.Time
}

func newStreamReader(p *peer, kind streamKind) *streamReader {
	return &streamReader{p: p, kind: kind, log: p.log.With(zap.String("stream", string(kind)))}
}

// run dials and reads the stream, and redials at most once per redialInterval. It returns when the peer is removed or reports
// that the local member was removed.
func (r *streamReader) run() {
	broken := false // the stream was up, and ReportGone has not been called since
	for {
		again := time.After(redialInterval)
		body, admitted, err := r.dial()
		if broken && errors.Is(err, syscall.ECONNREFUSED) && r.p.status.activeSince().IsZero() {
			broken = false
			r.p.t.cfg.Raft.ReportGone(r.p.id)
		}
		if err == nil {
			broken = true
			r.lastError = ""
			r.p.status.streamUp()
			release := onDone(admitted, func() { body.Close() })
			err = r.read(body)
			release()
			body.Close()
			r.p.status.streamDown(err)
			r.p.t.client.closeIdle()
			if r.kind == streamMessage && errors.Is(err, os.ErrDeadlineExceeded) {
				// In a partition the peer times out too, but its close is lost. What is written after that never arrives.
				r.p.messageWriter.disconnect(errSilent)
				r.p.appWriter.disconnect(errSilent)
			}
		}
		if r.p.ctx.Err() != nil {
			return
		}
		r.p.status.failed(err, time.Now())
		if errors.Is(err, errRemoved) {
			r.p.t.memberRemoved(r.p.id)
			return
		}
		r.logError(err)
		select {
		case <-again:
		case <-r.p.ctx.Done():
			return
		}
	}
}

func (r *streamReader) logError(err error) {
	if text := err.Error(); text != r.lastError || time.Since(r.lastLogged) >= errorLogInterval {
		r.lastError, r.lastLogged = text, time.Now()
		r.log.Warn("stream from peer is down", zap.Error(err))
	}
}

// dial requests the peer's stream and returns the streaming response body, which may be read until admitted ends.
func (r *streamReader) dial() (body io.ReadCloser, admitted context.Context, err error) {
	base := r.p.urls.current()
	path := pathStream + "/" + string(r.kind) + "/" + formatID(r.p.t.local)
	req := r.p.t.client.request(r.p.ctx, http.MethodGet, base, path, nil)
	req.Header.Set(headerTo, formatID(r.p.id))
	res, err := r.p.t.client.streams.RoundTrip(req)
	if err != nil {
		r.p.urls.failed(base)
		return nil, nil, err
	}
	switch {
	case res.StatusCode == http.StatusGone:
		res.Body.Close()
		return nil, nil, errRemoved
	case res.StatusCode != http.StatusOK:
		r.p.urls.failed(base)
		err = responseError(res)
		if process := res.Header.Get(headerProcess); process != "" && res.StatusCode == http.StatusNotFound {
			// It does not know this member, perhaps because it has lost its data. Only this side can start to find out.
			_, _ = r.p.t.cfg.Gate.Admit(r.p.ctx, r.p.id, process)
		}
		return nil, nil, err
	case !r.p.t.canRead(res.Header):
		res.Body.Close()
		r.p.urls.failed(base)
		return nil, nil, errIncompatibleVersion
	}
	if admitted, err = r.p.t.cfg.Gate.Admit(r.p.ctx, r.p.id, res.Header.Get(headerProcess)); err != nil {
		res.Body.Close()
		return nil, nil, err
	}
	r.p.status.setSoftware(res.Header.Get(headerSoftware), res.Header.Get(headerVersion))
	return res.Body, admitted, nil
}

// read delivers the messages of a stream until it breaks; it never returns nil.
func (r *streamReader) read(body io.Reader) error {
	frames := newFrameReader(body)
	dec := r.newDecoder(frames)
	for {
		m, err := dec.decode()
		if err != nil {
			if r.p.ctx.Err() == nil && err != io.EOF {
				r.p.t.observer.ReceiveFailed(r.p.id)
			}
			return err
		}
		r.p.t.observer.Received(r.p.id, frames.consumedBytes)
		frames.consumedBytes = 0
		if await := r.p.t.cfg.AwaitCapacity; await != nil && r.kind == streamApp && len(m.GetEntries()) > 0 {
			await(r.p.ctx)
		}
		if !isLinkHeartbeat(m) {
			r.p.deliver(m)
		}
	}
}

func (r *streamReader) newDecoder(frames *frameReader) decoder {
	if r.kind == streamApp {
		return &appDecoder{frames: frames, local: r.p.t.local, remote: r.p.id}
	}
	return &messageDecoder{frames: frames}
}
