package store_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
)

// In-order keys are in order by the store, whatever the clocks of the servers say (etcd#9634).
func TestInOrder(t *testing.T) {
	servers := []*store.Store{open(t), open(t)}
	var mu sync.Mutex
	var created []*store.Event
	var group sync.WaitGroup
	for i := range 8 {
		group.Go(func() {
			for last := ""; last < "9"; {
				e, err := servers[i%2].Change(within(t), store.Request{Path: "/q", Action: store.Create, InOrder: true})
				if err != nil || e.Node.Key <= last {
					t.Errorf("after %s: %s, %v", last, text(e), err)
					return
				}
				last = e.Node.Key
				mu.Lock()
				created = append(created, e)
				enough := len(created) >= 100
				mu.Unlock()
				if enough {
					return
				}
			}
		})
	}
	group.Wait()
	slices.SortFunc(created, func(a, b *store.Event) int { return int(a.Meta.Index - b.Meta.Index) })
	if !slices.IsSortedFunc(created, func(a, b *store.Event) int { return strings.Compare(a.Node.Key, b.Node.Key) }) {
		t.Error("the names are in another order than the changes")
	}
}

// A name that somebody has given to a key by himself is passed over.
func TestInOrderPassesOverNames(t *testing.T) {
	s := open(t)
	at, err := s.Where(within(t))
	if err != nil {
		t.Fatal(err)
	}
	for i := range int64(3) {
		change(t, s, store.Request{Path: fmt.Sprintf("/q/%020d", at.Index+3+i), Action: store.Set})
	}
	if e := change(t, s, store.Request{Path: "/q", Action: store.Create, InOrder: true}); e.Node.Key <= fmt.Sprintf("/q/%020d", at.Index+5) {
		t.Errorf("got %s", e.Node.Key)
	}
}

// A directory is listed by what is in it, not by how much is below.
func TestListingPages(t *testing.T) {
	s := open(t)
	var ops []client.Op
	for i := range 2500 {
		ops = append(ops, client.OpPut(fmt.Sprintf("/%s/a/%04d", t.Name(), i), `{"value":"x"}`))
	}
	change(t, s, store.Request{Path: "/a", Action: store.Set, Dir: true})
	for chunk := range slices.Chunk(ops, 100) {
		if _, err := cluster.Txn(within(t)).Then(chunk...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	change(t, s, store.Request{Path: "/b", Action: store.Set})
	if e, err := s.Get(within(t), "/", false); err != nil || len(e.Node.Nodes) != 2 || e.Node.Nodes[1].Key != "/b" {
		t.Errorf("got %s, %v", text(e), err)
	}
	if e, err := s.Get(within(t), "/", true); err != nil || len(e.Node.Nodes) != 2 || len(e.Node.Nodes[0].Nodes) != 2500 {
		t.Errorf("got %d nodes, %v", len(e.Node.Nodes), err)
	}
}

func TestWaitFromThePast(t *testing.T) {
	s := open(t)
	first := change(t, s, store.Request{Path: "/a", Action: store.Set, Value: "1"})
	second := change(t, s, store.Request{Path: "/a", Action: store.Set, Value: "2"})
	third := change(t, s, store.Request{Path: "/a", Action: store.Delete})
	for _, want := range []*store.Event{first, second, third} {
		if got := next(t, wait(t, s, "/a", false, want.Meta.Index)); text(got) != text(want) {
			t.Errorf("got %s, want %s", text(got), text(want))
		}
	}
	if _, err := cluster.Compact(within(t), second.Meta.Index); err != nil {
		t.Fatal(err)
	}
	_, err := s.Wait(within(t), "/a", false, second.Meta.Index)
	if want := fmt.Sprintf("[%d/%d]", third.Meta.Index, second.Meta.Index); code(err) != store.HistoryCleared || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
	if got := next(t, wait(t, s, "/a", false, third.Meta.Index)); text(got) != text(third) {
		t.Errorf("got %s, want %s", text(got), text(third))
	}
}

// Who waits for a key learns that a directory above it is deleted.
func TestWaitBelowADeletion(t *testing.T) {
	s := open(t)
	change(t, s, store.Request{Path: "/a/b/c", Action: store.Set})
	w := wait(t, s, "/a/b/c", false, 0)
	e := change(t, s, store.Request{Path: "/a", Action: store.Delete, Recursive: true})
	if got := next(t, w); text(got) != text(e) {
		t.Errorf("got %s, want %s", text(got), text(e))
	}
}

func TestDepthIsLimited(t *testing.T) {
	s := open(t)
	deepest := strings.Repeat("/d", store.MaxDepth+1)
	change(t, s, store.Request{Path: deepest, Action: store.Set})
	for _, r := range []store.Request{{Path: deepest + "/d", Action: store.Set}, {Path: deepest, Action: store.Create, InOrder: true}} {
		if _, err := s.Change(within(t), r); code(err) != store.InvalidField {
			t.Errorf("%s: %v", r.Action, err)
		}
	}
	if _, err := s.Get(within(t), deepest, false); err != nil {
		t.Error(err)
	}
	if _, err := s.Get(within(t), deepest+"/d", false); code(err) == 0 {
		t.Errorf("got a key that can not be there")
	}
}
