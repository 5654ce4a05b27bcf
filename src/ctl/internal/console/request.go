package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/valueview"
)

const (
	maxFormBytes = 32 << 20
	// updateInterval is the time between two updates of a page that is being filled.
	updateInterval = 250 * time.Millisecond
)

// A request is one call of a view.
type request struct {
	*Console
	// ctx ends when the user leaves, and with the first invalid parameter or failed update. Later calls to the cluster then fail, so
	// a view need not check each of those.
	ctx  context.Context
	fail context.CancelCauseFunc
	http *http.Request
	w    http.ResponseWriter
	kind
	// stale is set once a read has fallen back to a member's local data. All later reads then do.
	stale bool

	mu      sync.Mutex // guards updated and the writing of updates, since the alerts arrive concurrently
	updated time.Time
}

// A kind says whether a request only reads, and whether its response is a file instead of updates.
type kind struct{ readOnly, file bool }

// An update is one line of a view's response.
type update struct {
	// HTML goes into the element with the ID Target, or else into the one that the request was made for. It replaces the content,
	// unless Add is set.
	HTML   *string `json:"html,omitempty"`
	Target string  `json:"target,omitempty"`
	Add    bool    `json:"add,omitempty"`
	Error  string  `json:"error,omitempty"`
	// Alerts means that HTML goes into the bar above every page.
	Alerts bool `json:"alerts,omitempty"`
	// Stale is a notice that stays at the top of the request's element.
	Stale string `json:"stale,omitempty"`
	// Done reports a change, and Next is the page to show after it.
	Done string `json:"done,omitempty"`
	Next string `json:"next,omitempty"`
}

// data is the argument of a template.
type data map[string]any

// serve calls fn and returns the first error.
func (c *Console) serve(w http.ResponseWriter, h *http.Request, k kind, fn func(*request) error) error {
	h.Body = http.MaxBytesReader(w, h.Body, maxFormBytes)
	if err := cmp.Or(h.ParseForm(), h.ParseMultipartForm(maxFormBytes)); err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return fmt.Errorf("the form is invalid or larger than %d MiB: %w", maxFormBytes>>20, err)
	}
	r := &request{Console: c, http: h, w: w, kind: k}
	r.ctx, r.fail = context.WithCancelCause(h.Context())
	defer r.fail(nil)
	err := fn(r)
	return cmp.Or(context.Cause(r.ctx), err)
}

// page serves a view that only reads, together with the alerts.
func (c *Console) page(fn func(*request) error) http.HandlerFunc {
	return c.view(kind{readOnly: true}, func(r *request) error {
		var alerts sync.WaitGroup
		defer alerts.Wait()
		alerts.Go(r.alerts)
		return fn(r)
	})
}

func (c *Console) view(k kind, fn func(*request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, h *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		if err := c.serve(w, h, k, fn); err != nil {
			_ = json.NewEncoder(w).Encode(update{Error: explain(err)})
		}
	}
}

// download serves a file. After a late error it breaks the connection, so that the browser does not save half a file.
func (c *Console) download(fn func(*request, io.Writer) error) http.HandlerFunc {
	return func(w http.ResponseWriter, h *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		body := &trackedWriter{Writer: w}
		switch err := c.serve(w, h, kind{readOnly: true, file: true}, func(r *request) error { return fn(r, body) }); {
		case err != nil && body.written:
			panic(http.ErrAbortHandler)
		case err != nil:
			http.Error(w, explain(err), http.StatusBadGateway)
		}
	}
}

type trackedWriter struct {
	io.Writer
	written bool
}

func (w *trackedWriter) Write(p []byte) (int, error) {
	w.written = true
	return w.Writer.Write(p)
}

// explain turns an error into a sentence with the next step.
func explain(err error) string {
	text := valueview.Visible(err.Error())
	switch {
	case errors.Is(err, rpctypes.ErrPermissionDenied), errors.Is(err, rpctypes.ErrUserEmpty):
		text += ". Start the console with a --user or --cert that has this permission"
	case errors.Is(err, rpctypes.ErrCompacted):
		text += ". The cluster no longer has that part of the history"
	case errors.Is(err, context.DeadlineExceeded):
		text += ". Check the Overview page for unreachable members, or raise --command-timeout"
	}
	return "Error: " + text + "."
}

func (r *request) send(u update) {
	r.mu.Lock()
	defer r.mu.Unlock()
	encoder := json.NewEncoder(r.w)
	encoder.SetEscapeHTML(false)
	if err := cmp.Or(encoder.Encode(u), http.NewResponseController(r.w).Flush()); err != nil {
		r.fail(err)
	}
	r.updated = time.Now()
}

func (r *request) render(u update, template string, arg any) {
	var html strings.Builder
	if err := r.pages.ExecuteTemplate(&html, template, arg); err != nil {
		r.fail(err)
		return
	}
	u.HTML = new(html.String())
	r.send(u)
}

// show replaces the content of the request's element.
func (r *request) show(template string, arg any) { r.render(update{}, template, arg) }

// fill replaces the content of the element that is named like the template, and add adds to it.
func (r *request) fill(name string, arg any) { r.render(update{Target: name}, name, arg) }
func (r *request) add(name string, arg any)  { r.render(update{Target: name, Add: true}, name, arg) }

// due reports whether a long view should show its progress.
func (r *request) due() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.updated) > updateInterval
}

func (r *request) param(name string) string { return r.http.PostFormValue(name) }

// number returns a parameter that is not negative, or 0 if it is absent.
func (r *request) number(name string) int64 {
	n, err := strconv.ParseUint(cmp.Or(strings.TrimSpace(r.param(name)), "0"), 10, 63)
	if err != nil {
		r.fail(fmt.Errorf("%s must be a number", name))
	}
	return int64(n)
}

// keyParam returns a key or a prefix, in the form that a user types or that link gives it.
func (r *request) keyParam(name string) string {
	key, err := r.longKeys.decode(r.param(name))
	if err != nil {
		r.fail(fmt.Errorf("%s: %w", name, err))
	}
	return key
}

// call returns the context for one call to the cluster.
func (r *request) call() (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.ctx, r.Timeout)
}
