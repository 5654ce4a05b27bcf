package mvcc

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/meter"
	"quoin.dev/storage/backend"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tracker is a LeaseTracker that remembers which key hangs where.
type tracker struct {
	mu sync.Mutex
	of map[string]int64
}

func newTracker() *tracker { return &tracker{of: map[string]int64{}} }

func (t *tracker) Attach(lease int64, key []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of[string(key)] = lease
}

func (t *tracker) Detach(lease int64, key []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of[string(key)] != lease {
		panic("detached from a lease that the key does not hang on")
	}
	delete(t.of, string(key))
}

func (t *tracker) keys(lease int64) (out []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range slices.Sorted(maps.Keys(t.of)) {
		if t.of[k] == lease {
			out = append(out, k)
		}
	}
	return out
}

func (t *tracker) total() int { return len(t.of) }

// newStore opens a store in a new file, or in path.
func newStore(t testing.TB, path string, o Options) (*Store, *backend.Backend) {
	t.Helper()
	if path == "" {
		path = filepath.Join(t.TempDir(), "db")
	}
	b, err := backend.Open(backend.Options{Path: path})
	check(t, err)
	s, err := Open(b, o)
	check(t, err)
	t.Cleanup(func() { s.Close(); _ = b.Close() })
	return s, b
}

// put is a transaction of one put.
func put(s *Store, key, value string) int64 {
	txn := s.Begin()
	txn.Put([]byte(key), []byte(value), 0)
	txn.End()
	return s.Revision()
}

func del(s *Store, key string) int64 {
	txn := s.Begin()
	txn.DeleteRange([]byte(key), nil)
	txn.End()
	return s.Revision()
}

// inBubble runs a test in simulated time, with an empty store.
func inBubble(t *testing.T, o Options, test func(g *WithT, t *testing.T, s *Store, b *backend.Backend)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, b := newStore(t, "", o)
		test(NewWithT(t), t, s, b)
	})
}

// observedOptions returns options that track tasks, and the log of a store that uses them.
func observedOptions() (Options, *observer.ObservedLogs) {
	core, logs := observer.New(zap.InfoLevel)
	o := Options{Logger: zap.New(core), Meter: NewMeter()}
	o.Meter.Tasks = meter.NewTasks(zap.NewNop())
	return o, logs
}

// advance lets simulated time pass, and waits until the other goroutines are blocked.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// startCompaction schedules a compaction and flushes its marker.
func startCompaction(t *testing.T, s *Store, rev int64) <-chan error {
	t.Helper()
	done, err := s.Compact(rev)
	check(t, err)
	commit(t, s.b)
	return done
}

// viewChanged reports whether all views that were open at its previous call have been closed. It needs a bubble.
func viewChanged(t *testing.T, b *backend.Backend) bool {
	t.Helper()
	synctest.Wait()
	if b.OpenReads() > 1 {
		return false
	}
	commit(t, b) // an open view now holds a transaction of its own
	return true
}

// putMalformedRow writes a row with an invalid row key, directly after the rows of a revision. It returns that key.
func putMalformedRow(t *testing.T, b *backend.Backend, after int64) []byte {
	t.Helper()
	key := backend.AppendRevisionKey(nil, backend.Revision{Main: after, Sub: -1}, false)
	b.PutLater(backend.Key, key, []byte("v"))
	commit(t, b)
	return key
}

// damageFile zeroes the first byte of a marker in the file.
func damageFile(t *testing.T, path string, marker []byte) {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	_, err = f.WriteAt([]byte{0}, int64(bytes.Index(data, marker)))
	check(t, errors.Join(err, f.Close()))
}

// valueOfRow returns the value that makes the first row of a key of one byte rowBytes long, up to revision 127.
func valueOfRow(rowBytes int) string {
	kv := keyValue{key: []byte("k"), create: 2, mod: 2, version: 1, value: make([]byte, rowBytes)}
	return strings.Repeat("v", 2*rowBytes-kv.size())
}
