package proposal

import (
	"testing"

	"quoin.dev/server/peer"
)

func TestOneRequestOfAnySizeThatPeersAcceptIsAdmitted(t *testing.T) {
	var a admission
	if a.enter(peer.MaxEntryBytes+1, true) {
		t.Error("admitted a request that no peer can receive")
	}
	if !a.enter(1, false) || !a.enter(peer.MaxEntryBytes, false) || a.enter(1, false) {
		t.Error("want the largest request to be admitted, and nothing after it")
	}
}
