package console

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
)

const host = "127.0.0.1:4711"

// offline returns a console whose cluster does not exist.
func offline(t *testing.T, write bool) *Console {
	cfg := client.Config{Endpoints: []string{"unix:" + filepath.Join(t.TempDir(), "none")}, Logger: zap.NewNop()}
	c, err := New(Options{Host: host, Cluster: cfg, Timeout: time.Millisecond, Separator: "/", Write: write})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// do makes a request as the page does, after the edits.
func (c *Console) do(route, body string, edits ...func(*http.Request)) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(route, " ")
	r, w := httptest.NewRequest(method, "http://"+host+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header = http.Header{"Origin": {"http://" + host}, sessionHeader: {c.session.token}, "Content-Type": {"application/x-www-form-urlencoded"}}
	for _, edit := range edits {
		edit(r)
	}
	c.ServeHTTP(w, r)
	return w
}

// expectRefused checks every route that reaches the cluster, and the given ones.
func expectRefused(t *testing.T, status int, edit func(*http.Request), routes ...string) {
	t.Helper()
	c := offline(t, true)
	if w := c.do("POST /view/keys", ""); w.Code != http.StatusOK {
		t.Fatalf("the unedited request: %d %s", w.Code, w.Body)
	}
	for name := range views {
		routes = append(routes, "POST /view/"+name)
	}
	for name := range changes {
		routes = append(routes, "POST /view/change/"+name)
	}
	for _, route := range append(routes, "POST /view/change/confirm", "POST /download/export", "POST /download/value") {
		if w := c.do(route, c.NewCode(), edit); w.Code != status || w.Header().Get("Content-Security-Policy") == "" {
			t.Errorf("%s: %d %s, want %d", route, w.Code, w.Body, status)
		}
	}
}

// CVE-2018-7160
func TestForeignHostIsRefused(t *testing.T) {
	for _, other := range []string{"", "example.test:4711", "localhost:4711", "127.0.0.1", host + "1"} {
		expectRefused(t, http.StatusMisdirectedRequest, func(r *http.Request) { r.Host = other }, "GET /", "POST /session")
	}
}

// headlamp#6796
func TestForeignOriginIsRefused(t *testing.T) {
	for _, other := range []string{"", "null", "http://example.test", "https://" + host, "http://" + host + "1"} {
		expectRefused(t, http.StatusForbidden, func(r *http.Request) { r.Header.Set("Origin", other) }, "GET /", "POST /session", "OPTIONS /session")
	}
	expectRefused(t, http.StatusForbidden, func(r *http.Request) { r.Header.Del("Origin") }, "POST /session")
}

// CVE-2025-14269
func TestRequestWithoutSessionIsRefused(t *testing.T) {
	for _, other := range [][]string{nil, {offline(t, true).session.token}} {
		expectRefused(t, http.StatusUnauthorized, func(r *http.Request) { r.Header[sessionHeader] = other })
	}
	expectRefused(t, http.StatusMethodNotAllowed, func(r *http.Request) { r.Method, r.Header = http.MethodGet, nil })
}

func TestCodeWorksOnce(t *testing.T) {
	c := offline(t, false)
	opens := func(code string) bool { return c.do("POST /session", code).Body.String() == c.session.token }
	if opens("") {
		t.Error("opened before there was a code")
	}
	if replaced, code := c.NewCode(), c.NewCode(); opens(replaced) || !opens(code) || opens(code) {
		t.Error("only the last code must open the session, and only once")
	}
	code := c.NewCode()
	if c.session.expires = time.Now().Add(-time.Second); opens(code) {
		t.Error("opened with an expired code")
	}
}

func TestChangesNeedWrite(t *testing.T) {
	c := offline(t, false)
	for _, name := range append(slices.Collect(maps.Keys(changes)), "confirm") {
		if w := c.do("POST /view/change/"+name, ""); w.Code != http.StatusForbidden {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}
