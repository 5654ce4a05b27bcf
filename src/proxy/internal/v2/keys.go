package v2

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"quoin.dev/proxy/internal/upstream"
	"quoin.dev/proxy/internal/v2/store"
)

// statuses maps v2 error codes to HTTP statuses. All other codes map to 400.
var statuses = map[int]int{
	store.KeyNotFound:       http.StatusNotFound,
	store.CompareFailed:     http.StatusPreconditionFailed,
	store.NotFile:           http.StatusForbidden,
	store.KeyExists:         http.StatusPreconditionFailed,
	store.DirectoryNotEmpty: http.StatusForbidden,
	store.Unauthorized:      http.StatusUnauthorized,
	store.RaftInternal:      http.StatusInternalServerError,
}

// keys serves /v2/keys.
func (s *Server) keys(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "HEAD", "GET", "PUT", "POST", "DELETE") {
		return
	}
	q, no := s.parse(w, r)
	if no != nil {
		s.writeError(w, no)
		return
	}
	no = s.users.do(r, func(a *account) *store.Error {
		if q.wait {
			return s.wait(w, r, a, q)
		}
		return s.answer(w, r, a, q)
	})
	if no != nil {
		s.writeError(w, no)
	}
}

// answer serves a request that does not wait.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, a *account, q *query) *store.Error {
	var e *store.Event
	var err error
	if q.Action == store.Get {
		e, err = s.get(r.Context(), a, q)
	} else {
		e, err = s.change(r.Context(), a, q)
	}
	s.stats.count(q.Action, err == nil)
	if err != nil {
		return asError(err)
	}
	status := http.StatusOK
	if e.Prev == nil && (e.Action == store.Set || e.Action == store.Create) {
		status = http.StatusCreated
	}
	if q.noValueOnSuccess && r.Method != http.MethodGet && e.Action != store.Delete && e.Action != store.CompareAndDelete {
		e.Node, e.Prev = nil, nil
	}
	s.writeHeader(w, e.Meta, status)
	_ = json.NewEncoder(chunkWriter{s, w}).Encode(e) // the client is gone if it fails
	return nil
}

// writeHeader sends the status and the response headers.
func (s *Server) writeHeader(w http.ResponseWriter, at store.Meta, status int) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("X-Etcd-Index", strconv.FormatInt(at.Index, 10))
	h.Set("X-Raft-Index", strconv.FormatInt(at.Index, 10)) // v3 responses do not carry the raft index
	h.Set("X-Raft-Term", strconv.FormatUint(at.Term, 10))
	if at.Cluster != 0 { // otherwise keep the id from earlier responses
		s.setCluster(h, at.Cluster)
	}
	s.extendWriteDeadline(w)
	w.WriteHeader(status)
}

// extendWriteDeadline allows two request timeouts for the next write: one to serve the request, and one for the client to read.
func (s *Server) extendWriteDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * s.RequestTimeout)) // a test's recorder has none
}

// A chunkWriter extends the write deadline for each chunk, so that a large response may be slow but must not stall.
type chunkWriter struct {
	s *Server
	w http.ResponseWriter
}

const writeChunkBytes = 32 << 10

func (c chunkWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		c.s.extendWriteDeadline(c.w)
		var n int
		n, err = c.w.Write(p[written:min(len(p), written+writeChunkBytes)])
		written += n
	}
	return written, err
}

func (s *Server) writeError(w http.ResponseWriter, e *store.Error) {
	s.writeHeader(w, e.Meta, cmp.Or(statuses[e.Code], http.StatusBadRequest))
	_ = json.NewEncoder(w).Encode(e)
}

// wait serves a request with wait=true. It sends the headers at once and the event when it occurs. With stream=true, it keeps
// sending events.
func (s *Server) wait(w http.ResponseWriter, r *http.Request, a *account, q *query) *store.Error {
	select {
	case s.waits <- struct{}{}:
		defer func() { <-s.waits }()
	default:
		return store.NewError(store.RaftInternal, "too many waiting clients")
	}
	if call := callOf(r.Context()); call.Park() != nil || !call.Keep(waitBytes) {
		return store.NewError(store.RaftInternal, "too many waiting clients for the memory of this server")
	}
	ctx, cancel := context.WithCancel(upstream.WithAdmit(r.Context(), nil)) // its watch shares a stream with others
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	begun, err := func() (*store.Waiter, error) {
		ctx, cancel := context.WithTimeout(ctx, s.RequestTimeout)
		defer cancel()
		return a.store.Wait(ctx, q.Path, q.Recursive, q.waitIndex)
	}()
	if err != nil {
		return asError(err)
	}
	defer begun.Close()
	if s.WaitTimeout > 0 {
		defer time.AfterFunc(s.WaitTimeout, cancel).Stop()
	}
	s.writeHeader(w, begun.Meta, http.StatusOK)
	out := http.NewResponseController(w)
	for {
		_ = out.Flush() // the client is gone if it fails, which ends the context
		e, err := begun.Next(ctx)
		s.extendWriteDeadline(w)
		if err != nil { // the status is already sent; an empty body makes the client retry
			return nil
		}
		if json.NewEncoder(chunkWriter{s, w}).Encode(e) != nil || !q.stream {
			return nil
		}
	}
}
