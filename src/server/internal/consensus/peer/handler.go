package peer

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"time"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/raftwire"
)

// requireMethod rejects requests with any other HTTP method.
func requireMethod(method string, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != method {
			w.Header().Set("Allow", method)
			http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		h(w, r)
	}
}

// admit checks the headers that all raft requests share. If it returns false, it has written the response.
func (t *Transport) admit(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Set(headerCluster, formatID(t.cluster))
	err := t.check(r.Header)
	if err == nil {
		return true
	}
	t.log.Warn("rejected a request from a peer", zap.String("path", r.URL.Path),
		zap.String("remote-peer-id", r.Header.Get(headerFrom)), zap.String("remote-peer-address", r.RemoteAddr),
		zap.String("remote-peer-server-version", r.Header.Get(headerVersion)),
		zap.String("remote-peer-cluster-id", r.Header.Get(headerCluster)), zap.Error(err))
	http.Error(w, err.Error(), http.StatusPreconditionFailed)
	return false
}

// passGate asks the gate about the sender of a request. If it returns nil, it has written the response. A removed member passes:
// the caller tells it so.
func (t *Transport) passGate(w http.ResponseWriter, r *http.Request, from uint64) (admitted context.Context) {
	if t.cfg.Raft.IsRemoved(from) {
		return context.Background()
	}
	ctx, stop := t.requestContext(r)
	defer stop()
	admitted, err := t.cfg.Gate.Admit(ctx, from, r.Header.Get(headerProcess))
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return nil
	}
	return admitted
}

// sender is the id in the X-Server-From header, 0 when there is none.
func sender(h http.Header) uint64 {
	id, err := parseID(h.Get(headerFrom))
	if err != nil {
		return 0
	}
	return id
}

// serveStream passes the response body to the requesting peer's stream writer and keeps it open until the writer is done.
func (t *Transport) serveStream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(headerVersion, t.version.String())
	if t.cfg.Software != "" {
		w.Header().Set(headerSoftware, t.cfg.Software)
	}
	if r.Header.Get(headerProcess) != "" { // etcd gets the response that it would give
		t.setProcess(w.Header())
	}
	if !t.admit(w, r) {
		return
	}
	p, kind, code, reason := t.streamPeer(r)
	if p == nil {
		http.Error(w, reason, code)
		return
	}
	if !t.enter() {
		http.Error(w, "stopping", http.StatusServiceUnavailable)
		return
	}
	defer t.work.Done()
	admitted := t.passGate(w, r, p.id)
	if admitted == nil {
		return
	}
	writer := p.messageWriter
	if kind == streamApp {
		writer = p.appWriter
	}
	control := http.NewResponseController(w)
	// The stream outlives any timeout of the server; each write sets its own deadline.
	_ = control.SetReadDeadline(time.Time{})
	// The body ends with the connection. In chunks, a message of more than 4 KB would take three system calls.
	w.Header().Set("Transfer-Encoding", "identity")
	w.WriteHeader(http.StatusOK)
	if err := control.Flush(); err != nil {
		return
	}
	retransmitSooner(r.Context())
	writer.serve(admitted, w, r)
}

// streamPeer returns the peer that sent a stream request, or the status code and reason to reject it with.
func (t *Transport) streamPeer(r *http.Request) (p *peer, kind streamKind, code int, reason string) {
	switch path.Dir(r.URL.Path) {
	case pathStream + "/" + string(streamMessage):
		kind = streamMessage
	case pathStream + "/" + string(streamApp):
		kind = streamApp
	default:
		return nil, "", http.StatusNotFound, "invalid path"
	}
	id, err := parseID(path.Base(r.URL.Path))
	if err != nil {
		return nil, "", http.StatusNotFound, "invalid from"
	}
	if t.cfg.Raft.IsRemoved(id) {
		return nil, "", http.StatusGone, errRemoved.Error()
	}
	p = t.directory.Load().peers[id]
	if p == nil {
		// The sender may have been added while the local member lags. Being able to respond to it helps to catch up.
		t.addSender(r.Header, id)
		return nil, "", http.StatusNotFound, "error sender not found"
	}
	if r.Header.Get(headerTo) != formatID(t.local) {
		return nil, "", http.StatusPreconditionFailed, "to field mismatch"
	}
	return p, kind, 0, ""
}

// posted returns a handler that calls serve for the POST requests of admitted senders. Stop waits for these calls.
func (t *Transport) posted(serve func(w http.ResponseWriter, r *http.Request, from uint64)) http.HandlerFunc {
	return requireMethod(http.MethodPost, func(w http.ResponseWriter, r *http.Request) {
		if !t.admit(w, r) {
			return
		}
		if !t.enter() {
			http.Error(w, "stopping", http.StatusServiceUnavailable)
			return
		}
		defer t.work.Done()
		from := sender(r.Header)
		if t.passGate(w, r, from) == nil {
			return
		}
		t.addSender(r.Header, from)
		serve(w, r, from)
	})
}

// servePost hands one posted message to raft.
func (t *Transport) servePost(w http.ResponseWriter, r *http.Request, from uint64) {
	m, err := t.readPosted(w, r)
	if err != nil {
		t.observer.ReceiveFailed(from)
		t.log.Warn("failed to read a raft message from a peer", zap.String("remote-peer-id", formatID(from)), zap.Error(err))
		reason := "error reading raft message"
		if errors.Is(err, raftwire.ErrMalformed) {
			reason = "error unmarshalling raft message"
		}
		http.Error(w, reason, http.StatusBadRequest)
		return
	}
	if err := t.processPosted(r, m); err != nil {
		t.observer.ReceiveFailed(from)
		t.log.Warn("failed to process a raft message from a peer", zap.String("remote-peer-id", formatID(from)),
			zap.Stringer("message-type", m.GetType()), zap.Error(err))
		http.Error(w, "error processing raft message", http.StatusInternalServerError)
		// Send the status, then abort the connection in case the sender ignores the status.
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(http.StatusNoContent)
}

func (t *Transport) readPosted(w http.ResponseWriter, r *http.Request) (*raftpb.Message, error) {
	body, release := t.limitBody(w, r, maxFrameBytes)
	defer release()
	data, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	t.observer.Received(sender(r.Header), len(data))
	m := new(raftpb.Message)
	return m, raftwire.UnmarshalMessage(data, m)
}

func (t *Transport) processPosted(r *http.Request, m *raftpb.Message) error {
	if err := checkReceived(m, t.local); err != nil {
		return err
	}
	if t.cfg.Raft.IsRemoved(m.GetFrom()) {
		return errRemoved
	}
	ctx, stop := t.requestContext(r)
	defer stop()
	return t.cfg.Raft.Process(ctx, m)
}
