package recipe_test

import (
	"context"
	"fmt"
	"log"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/api/mvccpb"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	recipe "quoin.dev/client/experimental/recipes"
	"quoin.dev/client/internal/standin"
)

func connect(t *testing.T) (*standin.Member, *client.Client) {
	t.Helper()
	m, err := standin.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Stop)
	c, err := client.New(client.Config{Endpoints: []string{m.Address}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return m, c
}

func session(t *testing.T, c *client.Client) *concurrency.Session {
	t.Helper()
	s, err := concurrency.NewSession(c, concurrency.WithTTL(3)) // learns of its end within a second
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// begin calls f in a goroutine and returns its result.
func begin(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}

// ends returns what a call returns that has to end now.
func ends(t *testing.T, result <-chan error) error {
	t.Helper()
	select {
	case err := <-result:
		return err
	case <-time.After(30 * time.Second):
		t.Fatal("the wait does not end")
		return nil
	}
}

// holds waits until there are n keys with the prefix, and then expects that none of the calls has ended.
func holds(t *testing.T, c *client.Client, prefix string, n int64, waiting ...<-chan error) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; {
		r, err := c.Get(t.Context(), prefix, client.WithPrefix(), client.WithCountOnly())
		if err != nil {
			t.Fatal(err)
		}
		if r.Count == n {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d keys begin with %s, want %d", r.Count, prefix, n)
		}
	}
	for _, w := range waiting {
		select {
		case err := <-w:
			t.Errorf("a call did not wait: %v", err)
		default:
		}
	}
}

func TestBarrier(t *testing.T) {
	_, c := connect(t)
	b, longer := recipe.NewBarrier(c, "b"), recipe.NewBarrier(c, "bb")
	if err := longer.Hold(); err != nil {
		t.Fatal(err)
	}
	if err := ends(t, begin(b.Wait)); err != nil { // the other one is held, not this
		t.Fatal(err)
	}
	if err := b.Hold(); err != nil {
		t.Fatal(err)
	}
	if err := b.Hold(); err != recipe.ErrKeyExists {
		t.Errorf("held twice: %v", err)
	}
	first, second := begin(b.Wait), begin(recipe.NewBarrier(c, "b").Wait)
	holds(t, c, "b", 2, first, second)
	if err := b.Release(); err != nil {
		t.Fatal(err)
	}
	for _, w := range []<-chan error{first, second} {
		if err := ends(t, w); err != nil {
			t.Error(err)
		}
	}
}

func TestQueues(t *testing.T) {
	_, c := connect(t)
	type queue interface{ Dequeue() (string, error) }
	expect := func(q queue, want string) {
		t.Helper()
		if got, err := q.Dequeue(); err != nil || got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	q, longer := recipe.NewQueue(c, "q"), recipe.NewQueue(c, "qq")
	if err := longer.Enqueue("of another queue"); err != nil {
		t.Fatal(err)
	}
	waiting := make(chan string, 1)
	go func() {
		value, err := q.Dequeue()
		waiting <- fmt.Sprint(value, err)
	}()
	for _, value := range []string{"1", "2", "3"} {
		if err := q.Enqueue(value); err != nil {
			t.Fatal(err)
		}
	}
	if got := <-waiting; got != "1<nil>" {
		t.Errorf("the first to wait got %s", got)
	}
	expect(q, "2")
	expect(q, "3")
	expect(longer, "of another queue")

	p := recipe.NewPriorityQueue(c, "p")
	for _, e := range []struct {
		value    string
		priority uint16
	}{{"last", 65535}, {"b", 7}, {"c", 7}, {"a", 0}} {
		if err := p.Enqueue(e.value, e.priority); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"a", "b", "c", "last"} {
		expect(p, want)
	}
}

func TestDoubleBarrier(t *testing.T) {
	m, c := connect(t)
	const count = 3
	var sessions []*concurrency.Session
	var barriers []*recipe.DoubleBarrier
	for range count {
		s := session(t, c)
		sessions, barriers = append(sessions, s), append(barriers, recipe.NewDoubleBarrier(s, "db", count))
	}
	for round := range 3 { // what a round leaves behind does not begin the next one
		t.Log("round", round)
		first := begin(barriers[0].Enter)
		holds(t, c, "db/waiters/", 1, first)
		second := begin(barriers[1].Enter)
		holds(t, c, "db/waiters/", 2, first, second)
		for _, entered := range []<-chan error{begin(barriers[2].Enter), first, second} {
			if err := ends(t, entered); err != nil {
				t.Fatal(err)
			}
		}
		if err := recipe.NewDoubleBarrier(sessions[0], "db", count).Enter(); err != recipe.ErrTooManyClients {
			t.Errorf("a fourth one entered: %v", err)
		}
		first = begin(barriers[0].Leave)
		holds(t, c, "db/waiters/", 2, first)
		second = begin(barriers[1].Leave)
		holds(t, c, "db/waiters/", 1, first, second)
		for _, left := range []<-chan error{begin(barriers[2].Leave), first, second} {
			if err := ends(t, left); err != nil {
				t.Fatal(err)
			}
		}
	}

	// One whose session ends does not keep the others from leaving, and learns it if it waits itself.
	entering := begin(barriers[0].Enter)
	holds(t, c, "db/waiters/", 1, entering)
	m.Expire(int64(sessions[0].Lease()))
	if err := ends(t, entering); err != concurrency.ErrSessionExpired {
		t.Errorf("the session has ended: %v", err)
	}
	holds(t, c, "db/waiters/", 0)
	sessions[0] = session(t, c)
	barriers[0] = recipe.NewDoubleBarrier(sessions[0], "db", count)
	var entered []<-chan error
	for i, b := range barriers {
		entered = append(entered, begin(b.Enter))
		holds(t, c, "db/waiters/", int64(i+1)) // standin knows no conditions on intervals, so one after the other
	}
	for _, e := range entered {
		if err := ends(t, e); err != nil {
			t.Fatal(err)
		}
	}
	leaving := begin(barriers[0].Leave)
	holds(t, c, "db/waiters/", 2, leaving)
	m.Expire(int64(sessions[1].Lease()))
	if err := ends(t, begin(barriers[2].Leave)); err != nil {
		t.Error(err)
	}
	if err := ends(t, leaving); err != nil {
		t.Error(err)
	}
}

func TestWaitEvents(t *testing.T) {
	_, c := connect(t)
	ctx := t.Context()
	first, err := c.Put(ctx, "w", "1")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []func() error{
		func() error { _, err := c.Put(ctx, "ww", "2"); return err },
		func() error { _, err := c.Delete(ctx, "w"); return err },
		func() error { _, err := c.Put(ctx, "w", "3"); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	const put, del = mvccpb.Event_PUT, mvccpb.Event_DELETE
	from := first.Header.Revision
	for _, test := range []struct {
		wait  func(*client.Client, string, int64, []mvccpb.Event_EventType) (*client.Event, error)
		types []mvccpb.Event_EventType
		after int64 // revisions behind the first one
	}{
		{recipe.WaitEvents, []mvccpb.Event_EventType{put}, 0},
		{recipe.WaitEvents, []mvccpb.Event_EventType{put, put}, 3},
		{recipe.WaitEvents, []mvccpb.Event_EventType{del, put}, 3},
		{recipe.WaitPrefixEvents, []mvccpb.Event_EventType{put, put}, 1},
		{recipe.WaitPrefixEvents, []mvccpb.Event_EventType{del}, 2},
	} {
		if e, err := test.wait(c, "w", from, test.types); err != nil || e.Kv.ModRevision != from+test.after {
			t.Errorf("%v: %v, %v", test.types, e, err)
		}
	}
	if _, err := recipe.WaitEvents(c, "w", from, nil); err != recipe.ErrWaitMismatch {
		t.Errorf("there is nothing to wait for: %v", err)
	}
}

// afterGet is a KV that calls hook after each Get.
type afterGet struct {
	client.KV
	hook func(key string)
}

func (a afterGet) Get(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
	defer a.hook(key)
	return a.KV.Get(ctx, key, opts...)
}

func TestDoubleBarrierDoesNotCountDeletedWaiter(t *testing.T) {
	_, c := connect(t)
	s, kv := session(t, c), c.KV
	if _, err := kv.Put(t.Context(), "db/waiters/other", ""); err != nil {
		t.Fatal(err)
	}
	c.KV = afterGet{kv, func(key string) {
		switch key {
		case "db/waiters/": // Enter has counted the other waiter
			if _, err := kv.Delete(t.Context(), "db/waiters/other"); err != nil {
				t.Error(err)
			}
		case "db/ready": // Enter has begun to wait
			s.Orphan()
		}
	}}
	if err := recipe.NewDoubleBarrier(s, "db", 2).Enter(); err != concurrency.ErrSessionExpired {
		t.Errorf("Enter returned %v, want it to wait until the session ends", err)
	}
	if r, err := kv.Get(t.Context(), "db/ready"); err != nil || len(r.Kvs) != 0 {
		t.Errorf("ready with one of two participants: %v, %v", r, err)
	}
}

// TestCloseEndsWaits: no call takes a context, so the end of the client has to end them.
func TestCloseEndsWaits(t *testing.T) {
	_, c := connect(t)
	b := recipe.NewBarrier(c, "b")
	if err := b.Hold(); err != nil {
		t.Fatal(err)
	}
	var waiting []<-chan error
	for _, wait := range []func() error{
		b.Wait,
		func() error { _, err := recipe.NewQueue(c, "q").Dequeue(); return err },
		func() error { _, err := recipe.NewPriorityQueue(c, "p").Dequeue(); return err },
		recipe.NewDoubleBarrier(session(t, c), "db", 2).Enter,
		func() error {
			_, err := recipe.WaitEvents(c, "w", 0, []mvccpb.Event_EventType{mvccpb.Event_PUT})
			return err
		},
	} {
		waiting = append(waiting, begin(wait))
	}
	holds(t, c, "db/", 1, waiting...)
	_ = c.Close()
	for i, w := range waiting {
		if err := ends(t, w); err == nil {
			t.Errorf("wait %d ended without an error", i)
		}
	}
}

// Workers take orders out of a queue, the urgent ones first.
func Example() {
	member, err := standin.Start()
	if err != nil {
		log.Fatal(err)
	}
	defer member.Stop()
	cli, err := client.New(client.Config{Endpoints: []string{member.Address}, Logger: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	defer cli.Close()

	orders := recipe.NewPriorityQueue(cli, "orders")
	const urgent, normal = 1, 5
	for order, priority := range map[string]uint16{"a book": normal, "medicine": urgent} {
		if err := orders.Enqueue(order, priority); err != nil {
			log.Fatal(err)
		}
	}
	for range 2 {
		order, err := orders.Dequeue()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(order)
	}
	// Output:
	// medicine
	// a book
}
