package v2

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"quoin.dev/proxy/internal/v2/store"
)

// query is a request for /v2/keys.
type query struct {
	store.Request
	wait, stream bool
	waitIndex    int64
	// noValueOnSuccess omits the node from the response to a write.
	noValueOnSuccess bool
}

// parse reads the parameters of a request, which are in the URL, in the body, or in both.
func (s *Server) parse(w http.ResponseWriter, r *http.Request) (*query, *store.Error) {
	r.Body = http.MaxBytesReader(w, r.Body, s.MaxRequestBytes)
	body := http.NewResponseController(w)
	_ = body.SetReadDeadline(time.Now().Add(s.RequestTimeout)) // a test's recorder has none
	err := r.ParseForm()
	_ = body.SetReadDeadline(time.Time{}) // otherwise it would cut off long polls
	if err != nil {
		return nil, store.NewError(store.InvalidForm, err.Error())
	}
	f := form{r: r}
	q := &query{
		Request: store.Request{
			Path:      path.Clean("/" + strings.TrimPrefix(r.URL.Path, "/v2/keys")),
			Value:     r.FormValue("value"),
			PrevIndex: f.index("prevIndex"),
			Recursive: f.flag("recursive"),
			Dir:       f.flag("dir"),
			PrevValue: r.FormValue("prevValue"),
		},
		waitIndex:        f.index("waitIndex"),
		wait:             f.flag("wait"),
		stream:           f.flag("stream"),
		noValueOnSuccess: f.flag("noValueOnSuccess"),
	}
	f.flag("sorted") // responses are always sorted
	f.flag("quorum") // reads are always linearizable
	if f.has("prevValue") && q.PrevValue == "" {
		f.refuse(store.PrevValueRequired, `"prevValue" cannot be empty`)
	}
	if q.wait && r.Method != http.MethodGet {
		f.refuse(store.InvalidField, `"wait" can only be used with GET requests`)
	}
	q.TTL = f.ttl()
	q.Action = f.action(q)
	if q.Dir {
		q.Value = ""
	}
	if f.err != nil {
		return nil, f.err
	}
	return q, nil
}

// form parses parameters and keeps the first error.
type form struct {
	r   *http.Request
	err *store.Error
}

func (f *form) has(name string) bool { return len(f.r.Form[name]) > 0 }

func (f *form) refuse(code int, cause string) {
	if f.err == nil {
		f.err = store.NewError(code, cause)
	}
}

func (f *form) flag(name string) bool {
	if !f.has(name) {
		return false
	}
	b, err := strconv.ParseBool(f.r.FormValue(name))
	if err != nil {
		f.refuse(store.InvalidField, fmt.Sprintf("invalid value for %q", name))
	}
	return b
}

func (f *form) index(name string) int64 {
	if !f.has(name) {
		return 0
	}
	n, err := strconv.ParseInt(f.r.FormValue(name), 10, 64)
	if err != nil || n < 0 {
		f.refuse(store.IndexNotNumber, fmt.Sprintf("invalid value for %q", name))
	}
	return n
}

// ttl returns the ttl parameter, or nil if it is missing or empty.
func (f *form) ttl() *int64 {
	text := f.r.FormValue("ttl")
	if text == "" {
		return nil
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		f.refuse(store.TTLNotNumber, `invalid value for "ttl"`)
	}
	ttl := int64(n)
	return &ttl
}

// action derives the store action from a request's method and conditions.
func (f *form) action(q *query) string {
	compares := q.PrevValue != "" || q.PrevIndex != 0
	switch f.r.Method {
	case http.MethodPost:
		q.InOrder = true
		return store.Create
	case http.MethodDelete:
		if compares {
			return store.CompareAndDelete
		}
		return store.Delete
	case http.MethodPut:
		return f.put(q, compares)
	}
	return store.Get
}

func (f *form) put(q *query, compares bool) string {
	if f.has("refresh") {
		refresh, err := strconv.ParseBool(f.r.FormValue("refresh"))
		if err != nil {
			f.refuse(store.InvalidField, "invalid value for refresh")
		}
		if refresh && q.Value != "" {
			f.refuse(store.RefreshWithValue, "A value was provided on a refresh")
		}
		if refresh && q.TTL == nil {
			f.refuse(store.RefreshWithoutTTL, "No TTL value set")
		}
		q.Refresh = refresh
	}
	exists, err := strconv.ParseBool(f.r.FormValue("prevExist"))
	if err != nil && f.has("prevExist") {
		f.refuse(store.InvalidField, "invalid value for prevExist")
	}
	switch {
	case f.has("prevExist") && !exists:
		return store.Create
	case compares:
		return store.CompareAndSwap
	case exists:
		return store.Update
	}
	return store.Set
}

// asError converts an error to a v2 API error.
func asError(err error) *store.Error {
	if e := (*store.Error)(nil); errors.As(err, &e) {
		return e
	}
	return store.NewError(store.RaftInternal, err.Error())
}
