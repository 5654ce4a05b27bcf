// Package storetest opens stores for the tests of components that need one.
package storetest

import (
	"os"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/data/watch"
	authtoken "quoin.dev/server/token"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// Open returns an empty store in a temporary directory. It is closed at the end of the test.
func Open(t testing.TB) *store.Store {
	t.Helper()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	if err := os.MkdirAll(cfg.SnapDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	s := New(t, vfs.OS(), cfg)
	t.Cleanup(s.Close)
	if err := s.Open(); err != nil {
		t.Fatal(err)
	}
	return s
}

// New returns the store of a data directory. The caller opens and closes it.
func New(t testing.TB, fsys vfs.FS, cfg *config.Config) *store.Store {
	t.Helper()
	options, err := authtoken.Parse(cfg.Security.AuthToken)
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := authtoken.New(options, authtoken.Env{Logger: zap.NewNop(), SimpleTTL: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tokens.Close)
	return store.New(store.Deps{
		Config: cfg, FS: fsys, Logger: zap.NewNop(), Meter: stats.New(), OnFatal: func(err error) { t.Error(err) },
		Applied: new(base.AppliedIndex), Clock: lease.NewClock(), Auth: auth.New(tokens), Watches: watch.New(zap.NewNop()),
		InDoubt: func() bool { return false },
	})
}
