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
