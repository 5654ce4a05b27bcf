package diagnosis_test

import (
	"testing"

	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestMovedMembers(t *testing.T) {
	for _, c := range []struct {
		members, read, to string
		moved             int
		once, never       string
	}{
		{"l f f", "", "https://new:1", 1, "`quoinctl member update m1 --peer-urls=https://new:1`", "recover"},
		{"l f f", "", "http://new:1", 1, "lost https://", "member update"},
		{"l f down", "", "https://old:1", 1, "m3 is unreachable", "no longer at"},
		{"lost down down", "deadline", "https://new:1", 1, "Only if a majority is permanently lost", "member update"},
		{"lost lost,longer lost", "deadline", "https://new:1", 3, "member update m2", "member replace m2"},
	} {
		f := facts(c.members)
		f.Read = c.read
		for i := range c.moved {
			f.Members[i].Listed.PeerURLs, f.Members[i].Setup = []string{"https://old:1"}, &diagnosis.Setup{Moved: true, PeerURLs: []string{c.to}}
		}
		wantReasons(t, f, []string{c.once}, []string{c.never})
	}
}
