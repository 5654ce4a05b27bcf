package store_test

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
	"quoin.dev/server/embed"
	"quoin.dev/storage/v2layout"
)

var cluster *client.Client

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "v2store")
	if err != nil {
		log.Fatal(err)
	}
	server, err := embed.Start(embed.Private(dir), zap.NewNop())
	if err != nil {
		log.Fatal(err)
	}
	if cluster, err = server.Client(); err != nil {
		log.Fatal(err)
	}
	code := m.Run()
	_ = cluster.Close()
	server.Stop()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// open returns a store with keys of its own.
func open(t testing.TB) *store.Store {
	if _, err := cluster.Delete(within(t), "/"+t.Name(), client.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	s := store.New(cluster, v2layout.Layout("/"+t.Name()))
	t.Cleanup(s.Close)
	return s
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func change(t testing.TB, s *store.Store, r store.Request) *store.Event {
	t.Helper()
	e, err := s.Change(within(t), r)
	if err != nil {
		t.Fatalf("%s %s: %v", r.Action, r.Path, err)
	}
	return e
}

func next(t testing.TB, w *store.Waiter) *store.Event {
	t.Helper()
	e, err := w.Next(within(t))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func wait(t testing.TB, s *store.Store, path string, recursive bool, index int64) *store.Waiter {
	t.Helper()
	w, err := s.Wait(within(t), path, recursive, index)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

func code(err error) int {
	if e := (*store.Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return 0
}

func text(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

func seconds(n int64) *int64 { return &n }
