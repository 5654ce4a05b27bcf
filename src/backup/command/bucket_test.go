package command

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"quoin.dev/pkg/testkit"
)

// A bucket serves a site's directory in the S3 protocol. Like one with a retention lock, it never replaces an object.
type bucket struct {
	dir   string
	mu    sync.Mutex // serializes requests, and guards fault
	fault fault
}

// A fault returns the status of a failed request, or 0. With a negative status, the request takes effect first.
type fault func(method, key string) (status int)

func (s *site) useBucket() *bucket {
	b := &bucket{dir: s.dir}
	server := httptest.NewServer(b)
	s.t.Cleanup(server.Close)
	s.env["QUOIN_BACKUP_TO"] = "s3://bucket?region=here&endpoint=" + server.URL
	return b
}

func (b *bucket) inject(f fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault = f
}

// failing returns a fault for the requests whose key contains one of the parts.
func failing(method string, status int, parts ...string) fault {
	return func(m, key string) int {
		for _, part := range parts {
			if m == method && strings.Contains(key, part) {
				return status
			}
		}
		return 0
	}
}

// times ends a fault after n requests.
func (f fault) times(n int) fault {
	return func(method, key string) int {
		if status := f(method, key); status != 0 && n > 0 {
			n--
			return status
		}
		return 0
	}
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	key, status := strings.TrimPrefix(r.URL.Path, "/bucket/"), 0
	if b.fault != nil {
		status = b.fault(r.Method, key)
	}
	if status < 0 {
		b.serve(httptest.NewRecorder(), r, key, body)
	}
	if status != 0 {
		respond(w, max(status, -status), "Injected")
		return
	}
	b.serve(w, r, key, body)
}

func respond(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (b *bucket) serve(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	path := filepath.Join(b.dir, key)
	switch _, missing := os.Stat(path); {
	case key == "":
		fmt.Fprint(w, "<ListBucketResult>")
		for _, name := range must(fs.Glob(os.DirFS(b.dir), r.URL.Query().Get("prefix")+"*/*")) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", name)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case r.Method == http.MethodPut && missing == nil:
		respond(w, http.StatusForbidden, "RetentionPolicyNotMet")
	case r.Method == http.MethodPut:
		must(0, os.MkdirAll(filepath.Dir(path), 0o700))
		must(0, os.WriteFile(path, body, 0o600))
	case missing != nil:
		respond(w, http.StatusNotFound, "NoSuchKey")
	case r.Method == http.MethodDelete:
		must(0, os.Remove(path))
		w.WriteHeader(http.StatusNoContent)
	default:
		http.ServeFile(w, r, path)
	}
}

func TestUnreadableOldBackupsStopNothing(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusForbidden, http.StatusInternalServerError} {
		s := newSite(t)
		b := s.useBucket()
		stop := s.run()
		s.put(0, "a")
		stop()
		var old []string
		for _, name := range s.files("*") {
			old = append(old, filepath.Base(name))
		}
		b.inject(failing(http.MethodGet, status, old...))
		s.expect(0, "hash matches", "once")
		s.expect(0, "1 key", "fetch", s.fresh())
		s.expect(0, "Injected", "list")
		s.expect(1, "Injected", "fetch", s.fresh(), "--revision=1")
		if s.expect(0, "", "once", "--keep=1ms"); status == http.StatusForbidden && len(s.files("*.db"))+len(s.files("*.inc")) != 2 {
			t.Errorf("retention has left %v", s.files("*"))
		}
	}
}

// The copy seems to restore, but the record of its failure cannot be read.
func TestUnreadableVerificationDoesNotCostAGoodCopy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	b := s.useBucket()
	s.expect(0, "", "once")
	s.put(0, "a")
	s.expect(0, "", "once")
	must(0, os.Truncate(s.files("*.db")[1], 10))
	s.expect(1, "truncated", "check")
	failure := failing(http.MethodGet, http.StatusForbidden, filepath.Base(s.files("verification_*")[2]))
	b.inject(func(method, key string) int {
		return failure(method, key) + failing(http.MethodPut, http.StatusInsufficientStorage, ".db")(method, key)
	})
	s.expect(1, "no space left", "once", "--keep=1ms") // applies the retention policy
	s.expect(0, "Wrote", "fetch", s.fresh(), "--revision=1")
}

func TestDestinationWithRoomForTwoCopies(t *testing.T) {
	t.Parallel()
	for part, pattern := range map[string]string{".db": "*.db", "full_": "full_*"} {
		s := newSite(t)
		s.useBucket().inject(func(method, key string) int {
			if len(s.files(pattern)) < 2 {
				return 0
			}
			return failing(http.MethodPut, http.StatusInsufficientStorage, part)(method, key)
		})
		for range 3 {
			s.expect(0, "hash matches", "once", "--keep=1ms")
		}
		if s.expect(1, "no space left", "once", "--keep=1h"); len(s.files("*.db")) != 2 {
			t.Errorf("got %v", s.files("*"))
		}
	}
}

func TestUnreadableNewCopyIsNotRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.useBucket().inject(failing(http.MethodGet, http.StatusForbidden, "manifests/"))
	stop := s.start()
	for revision := 2; revision < 8; revision++ {
		testkit.WaitFor(s.t, "a copy", func() bool { return len(s.files("full_*")) > 0 })
		s.put(0, "a")
		testkit.WaitFor(s.t, "an increment", func() bool { return len(s.files(fmt.Sprintf("increment_*_%d.json", revision))) > 0 })
	}
	stop()
	if copies := len(s.files("*.db")); copies > 1 {
		t.Errorf("got %d copies", copies)
	}
}

func TestWritesAreRetriedInAWriteOnceBucket(t *testing.T) {
	t.Parallel()
	const unavailable, attempts = http.StatusServiceUnavailable, 3
	for name, f := range map[string]fault{
		"outage before the increment's manifest": failing(http.MethodPut, unavailable, "increment_").times(attempts),
		"outage before the copy's manifest":      failing(http.MethodPut, unavailable, "full_").times(attempts),
		"outage before the verification":         failing(http.MethodPut, unavailable, "verification_").times(attempts),
		"every first response is lost":           failing(http.MethodPut, -unavailable, "").oncePerKey(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.useBucket().inject(f)
			s.expect(0, "hash matches", "once")
			stop := s.start()
			s.put(0, "a")
			s.await(reaches(2))
			stop()
			s.expect(0, "(1 key", "check")
			if objects := len(s.files("*.db")) + len(s.files("*.inc")); objects != 2 {
				t.Errorf("got %v", s.files("*"))
			}
		})
	}
}

func (f fault) oncePerKey() fault {
	seen := map[string]bool{}
	return func(method, key string) int {
		if status := f(method, key); status != 0 && !seen[key] {
			seen[key] = true
			return status
		}
		return 0
	}
}

func TestRetentionContinuesAfterACopyThatCannotBeDeleted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	b := s.useBucket()
	stop := s.run()
	s.put(0, "a")
	stop()
	for range 3 {
		s.expect(0, "", "once")
	}
	held := s.list()[0].ID
	b.inject(failing(http.MethodDelete, http.StatusForbidden, held))
	s.expect(1, held, "once", "--keep=1ms")
	if len(s.files("*.db")) != 4 || len(s.files("*.inc")) != 0 {
		t.Errorf("want the held copy and the last three, got %v", s.files("*"))
	}
	s.expect(0, "Wrote", "fetch", s.fresh(), "--copy", held)
}

func TestAnotherInstancesIncrementReplacesABadOne(t *testing.T) {
	t.Parallel()
	s, second := newSite(t), newSite(t)
	second.env["ETCDCTL_ENDPOINTS"] = s.addr
	b := s.useBucket()
	stopFirst, stopSecond := s.run("--every=1h"), second.run()
	for revision := range int64(3) {
		s.put(0, "a")
		second.await(reaches(revision + 2))
	}
	stopFirst()
	stopSecond()
	object, manifest := s.files("*.inc")[0], s.files("increment_*")[0]
	for _, name := range append(second.files("*.inc"), second.files("increment_*")...) {
		must(0, os.Rename(name, strings.Replace(name, second.dir, s.dir, 1)))
	}
	at := "--at=" + formatTime(s.list()[0].LastTime.Add(-1))
	expect := func() {
		t.Helper()
		s.expect(0, "3 increments", "fetch", s.fresh())
		s.expect(0, "Wrote", "fetch", s.fresh(), at)
	}
	for _, name := range []string{object, manifest} {
		b.inject(failing(http.MethodGet, http.StatusForbidden, filepath.Base(name)))
		expect()
		b.inject(nil)
		whole := must(os.ReadFile(name))
		must(0, os.Truncate(name, 10))
		expect()
		must(0, os.WriteFile(name, whole, 0o600))
	}
}

func TestReadyOnlyWhileBackupsAreStored(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	b := s.useBucket()
	var denied atomic.Int32
	deny := func(method, _ string) int {
		if method != http.MethodPut {
			return 0
		}
		denied.Add(1)
		return http.StatusForbidden
	}
	b.inject(deny)
	probe := httptest.NewServer(nil)
	probe.Close()
	status := func() int {
		r, err := http.Get(probe.URL + "/readyz")
		if err != nil {
			return 0
		}
		defer r.Body.Close()
		return r.StatusCode
	}
	stop := s.start("--fail-fast=false", "--metrics-addr", probe.Listener.Addr().String())
	defer stop()
	defer b.inject(nil)
	testkit.WaitFor(s.t, "a denied copy", func() bool { return denied.Load() > 0 })
	if got := status(); got != http.StatusServiceUnavailable {
		t.Fatalf("without a copy: status %d", got)
	}
	for _, f := range []fault{nil, deny, nil} {
		b.inject(f)
		s.put(0, "a")
		testkit.WaitFor(s.t, "readiness to change", func() bool { return (status() == http.StatusOK) == (f == nil) })
	}
}
