package watch

import (
	"testing"

	"quoin.dev/storage/mvcc"
)

// Events that were sent while a snapshot replaced the store used to lose their previous values (simulator seed 2636050581).
func TestPreviousValuesWaitForTheStore(t *testing.T) {
	h, e := new(Hub), &entry{w: &Watcher{prevKV: true}}
	h.Detach()
	_, wait := h.reply(e)
	h.Attach(new(mvcc.Store))
	select {
	case <-wait:
	default:
		t.Fatal("the reply did not wait, or Attach did not wake it")
	}
	if _, wait := h.reply(e); wait != nil {
		t.Error("the reply waits although there is a store")
	}
}

// A stream outlives a member that stops. It used to read previous values from the closed database (simulator seed 9063).
func TestPreviousValuesAreNotReadAfterClose(t *testing.T) {
	s := newBench(t)
	stream := s.stream()
	s.put("key", "old")
	check(t, s.watch(stream, Options{Key: []byte("key"), PrevKV: true}))
	s.next(stream)
	s.put("key", "new")
	s.settle()

	s.hub.Close()
	if r, wait := s.hub.reply(stream.pop()); wait == nil {
		t.Errorf("the closed hub read the store, and replied with %d events", len(r.Frames))
	}
}
