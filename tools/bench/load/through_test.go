package load

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

// library is a Client that records puts, and finds no key.
type library struct {
	Client
	mu   sync.Mutex
	puts map[string]int
}

func (l *library) dial(string, Access) (Client, error) { return l, nil }

func (l *library) Close() error { return nil }

func (l *library) Range(context.Context, string, string, Request) (Listing, error) {
	return Listing{}, nil
}

func (l *library) Put(_ context.Context, key, _ string, _ int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.puts[key]++
	return nil
}

func librarySpec(r Request) Spec {
	return Spec{Address: "fake", Conns: 3, Clients: 10, Ops: r.Keys, Duration: time.Minute, Request: r}
}

func TestLibraryPutsTheKeysOfTheRawGenerator(t *testing.T) {
	l := &library{puts: map[string]int{}}
	res, err := RunThrough(l.dial, librarySpec(Request{Kind: Put, Keys: 100, KeyBytes: 32, Each: true}), nil)
	if err != nil || res.Ops != 100 || res.Errors != 0 {
		t.Fatalf("%+v, %v", res, err)
	}
	key, err := ScatteredKeys(100, 32)
	if err != nil {
		t.Fatal(err)
	}
	for n := range int64(100) {
		if got := l.puts[string(key(n))]; got != 1 {
			t.Errorf("%s was put %d times", key(n), got)
		}
	}
}

func TestLibraryCountsMissingKeysAsErrors(t *testing.T) {
	res, err := RunThrough(new(library).dial, librarySpec(Request{Kind: Get, Keys: 20, KeyBytes: 32}), nil)
	if err != nil || res.Ops != 0 || res.Errors != 20 || !strings.Contains(res.FirstError, "expected count 1") {
		t.Errorf("%+v, %v", res, err)
	}
}
