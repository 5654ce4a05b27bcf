package raftnode

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
)

func TestFrameStaysAroundItsProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		leader := g.settled(t, 0)
		var proposing sync.WaitGroup
		for id, n := range g.nodes {
			name := strconv.FormatUint(id, 10)
			frame := &Frame{Before: [][]byte{[]byte("a"), []byte("b")}, After: [][]byte{[]byte("c")}}
			for _, p := range []Proposal{{Data: []byte("plain")}, {Data: []byte(name), Frame: frame}, {Data: []byte("urgent"), Urgent: true}} {
				proposing.Go(func() {
					if err := n.Propose(p); err != nil {
						t.Error(err)
					}
				})
			}
		}
		proposing.Wait()
		synctest.Wait()
		applied := g.logs[leader].list()
		for _, name := range []string{"1", "2", "3"} {
			if i := slices.Index(applied, name); i < 2 || len(applied) != 18 || !slices.Equal(applied[i-2:i+2], []string{"a", "b", name, "c"}) {
				t.Errorf("the frame of member %s is torn: %v", name, applied)
			}
		}
	})
}
