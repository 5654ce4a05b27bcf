package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"testing"

	"go.uber.org/zap"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
)

// answer is what a client was told.
type answer struct {
	request   store.Request
	recursive bool // of a read
	event     *store.Event
	refusal   *store.Error
	meta      store.Meta
}

func (a *answer) changed() bool { return a.event != nil && a.request.Action != store.Get }

// TestLikeTheModel lets clients with two servers do what they like to a few keys, some of which end at any time, and holds all answers to the
// model: the indexes say in which order they were given. What has ended is what those who wait are told of.
func TestLikeTheModel(t *testing.T) {
	const clients, requests = 8, 150
	servers := []*store.Store{open(t), open(t)}
	changes := wait(t, servers[0], "/", true, 0)
	ctx, cancel := context.WithCancel(within(t))
	var sweeps sync.WaitGroup
	defer sweeps.Wait()
	defer cancel()
	for _, s := range servers {
		sweeps.Go(func() { s.Sweep(ctx, zap.NewNop()) })
	}
	var all []*answer
	var mu sync.Mutex
	var group sync.WaitGroup
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	for c := range clients {
		group.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(c)))
			for range requests {
				if random.IntN(10) == 0 {
					endAny(t, random)
				}
				a := &answer{request: draw(random)}
				a.recursive = a.request.Recursive
				if err := a.ask(t, servers[c%len(servers)]); err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				all = append(all, a)
				mu.Unlock()
			}
		})
	}
	group.Wait()
	last := change(t, servers[0], store.Request{Path: "/last", Action: store.Set})
	told := map[int64]*store.Event{} // by index
	for e := next(t, changes); e.Node.Key != "/last"; e = next(t, changes) {
		if told[e.Node.Modified] != nil || e.Node.Modified >= last.Meta.Index {
			t.Fatalf("two events of one index: %s, %s", text(told[e.Node.Modified]), text(e))
		}
		told[e.Node.Modified] = e
		if e.Action == store.Expire {
			r := store.Request{Path: e.Node.Key, Action: store.Delete, Recursive: true}
			all = append(all, &answer{request: r, event: e, meta: store.Meta{Index: e.Node.Modified}})
		}
	}
	slices.SortStableFunc(all, func(a, b *answer) int { // of one index, the change is what the others have seen
		if a.meta.Index != b.meta.Index {
			return int(a.meta.Index - b.meta.Index)
		}
		return rank(a) - rank(b)
	})
	m := model{}
	for _, a := range all {
		var event *store.Event
		var refusal *store.Error
		if a.request.Action == store.Get {
			event, refusal = m.get(a.request.Path, a.recursive)
		} else {
			event, refusal = m.change(a.request, a.meta.Index)
		}
		if refusal != nil {
			refusal.Index = a.meta.Index
		} else if a.event != nil && a.event.Action == store.Expire {
			event.Action = store.Expire
		}
		if got, want := shown(a.event)+text(a.refusal), shown(event)+text(refusal); got != want {
			t.Fatalf("%+v\n got %s\nwant %s", a.request, got, want)
		}
		if e := told[a.meta.Index]; a.changed() && visible(a.request.Path) && shown(e) != shown(event) {
			t.Fatalf("who waits was told %s\nwant %s", shown(e), shown(event))
		}
	}
}

// shown is an event without what depends on the clock.
func shown(e *store.Event) string { return clock.ReplaceAllString(text(e), "") }

var clock = regexp.MustCompile(`,"expiration":"[^"]*"|,"ttl":\d+`)

// endAny lets the TTL of some node be over.
func endAny(t *testing.T, random *rand.Rand) {
	resp, err := cluster.Get(within(t), "/"+t.Name()+"/", client.WithPrefix())
	if err != nil {
		t.Error(err)
		return
	}
	for _, i := range random.Perm(len(resp.Kvs)) {
		if lease := resp.Kvs[i].Lease; lease != 0 {
			if _, err := cluster.Revoke(within(t), client.LeaseID(lease)); err != nil && rpctypes.Error(err) != rpctypes.ErrLeaseNotFound {
				t.Error(err)
			}
			return
		}
	}
}

func rank(a *answer) int {
	if a.changed() {
		return 0
	}
	return 1
}

func visible(path string) bool { return !slices.Contains([]rune(path), '_') }

func (a *answer) ask(t *testing.T, s *store.Store) (err error) {
	if a.request.Action == store.Get {
		a.event, err = s.Get(within(t), a.request.Path, a.recursive)
	} else {
		a.event, err = s.Change(within(t), a.request)
	}
	if err == nil {
		a.meta = a.event.Meta
		if a.request.InOrder { // the model does not make names
			a.request.Path = a.event.Node.Key
		}
		return nil
	}
	if a.request.InOrder {
		a.request.Path += "/next"
	}
	if !errors.As(err, &a.refusal) || a.refusal.Code >= store.RaftInternal {
		return err
	}
	a.meta = a.refusal.Meta
	return nil
}

func draw(random *rand.Rand) store.Request {
	paths := []string{"/a", "/a/b", "/a/b/c", "/a/b/c/d", "/a/_h", "/a-b", "/b", "/b/a", "/_h/x"}
	r := store.Request{Path: paths[random.IntN(len(paths))], Value: fmt.Sprint(random.IntN(3))}
	actions := []string{store.Get, store.Get, store.Set, store.Set, store.Create, store.Update, store.CompareAndSwap, store.Delete, store.Delete, store.CompareAndDelete}
	r.Action = actions[random.IntN(len(actions))]
	r.Recursive = random.IntN(2) == 0
	r.Dir = random.IntN(3) == 0
	if random.IntN(3) == 0 && visible(r.Path) {
		r.TTL = seconds(1000)
	}
	switch r.Action {
	case store.CompareAndSwap, store.CompareAndDelete:
		r.PrevValue = fmt.Sprint(random.IntN(3))
	case store.Update:
		if r.Dir = false; random.IntN(3) == 0 {
			r.Value = ""
		}
	case store.Create:
		r.InOrder = random.IntN(2) == 0
	}
	return r
}
