//go:build linux

package netfault

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// flow identifies a link by its addresses.
type flow struct{ from, to netip.Addr }

// queue delays the packets of one namespace. One goroutine receives them, and another releases them.
type queue struct {
	conn    *netlink.Conn
	wakeup  chan struct{} // capacity 1; signals that the earliest release time may have changed
	closing chan struct{}
	running sync.WaitGroup

	mu    sync.Mutex // guards the fields below; not held while a message is sent
	lanes map[flow]*lane
	held  held
	err   error
}

func openQueue(netns *os.File) (*queue, error) {
	conn, err := dialQueue(netns)
	if err != nil {
		return nil, err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	q := &queue{conn: conn, wakeup: make(chan struct{}, 1), closing: make(chan struct{}), lanes: map[flow]*lane{}}
	q.running.Go(q.receive)
	q.running.Go(q.release)
	return q, nil
}

// shape replaces the set of lanes. A lane that remains keeps its backlog and resets its count. The packets of a removed lane are released
// immediately.
func (q *queue) shape(conditions map[flow]Condition) {
	q.mu.Lock()
	lanes := make(map[flow]*lane, len(conditions))
	kept := map[*lane]bool{}
	for w, c := range conditions {
		l := q.lanes[w]
		if l == nil {
			l = new(lane)
		}
		l.condition, l.count = c, Count{}
		lanes[w], kept[l] = l, true
	}
	q.lanes = lanes
	q.held.expireUnless(func(l *lane) bool { return kept[l] })
	q.mu.Unlock()
	q.wake()
}

// counts returns the count of each lane since the last call of shape, and the queue's error if it has failed.
func (q *queue) counts() (map[flow]Count, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	counts := make(map[flow]Count, len(q.lanes))
	for w, l := range q.lanes {
		counts[w] = l.count
	}
	return counts, q.err
}

// receive reads packet messages until the socket is closed.
func (q *queue) receive() {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	for {
		messages, err := q.conn.Receive()
		switch {
		case q.isClosing():
			return
		case errors.Is(err, unix.ENOENT):
			// A verdict referred to a packet that no longer exists, because its device was removed.
			continue
		case err != nil:
			q.fail(fmt.Errorf("read from the packet queue: %w", err))
			return
		}
		for _, message := range messages {
			a, err := parseArrival(message)
			if err != nil {
				q.fail(err)
				return
			}
			if verdict, now := q.enqueue(a, time.Now(), random.Float64()); now {
				q.send(verdict, a.id)
			}
		}
	}
}

// enqueue schedules a packet for release, or returns a verdict that applies immediately.
func (q *queue) enqueue(a arrival, now time.Time, chance float64) (verdict uint32, decided bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.lanes[flow{a.from, a.to}]
	if l == nil {
		return verdictAccept, true
	}
	if q.held.bytes+a.lengthBytes > maxHeldBytes {
		return verdictDrop, true
	}
	due, ok := l.due(now, a.lengthBytes, chance)
	if !ok {
		return verdictDrop, true
	}
	q.held.add(heldPacket{id: a.id, lengthBytes: a.lengthBytes, due: due, lane: l})
	if q.held.packets[0].id == a.id {
		q.wake()
	}
	return 0, false
}

// wake makes release recompute its timer.
func (q *queue) wake() {
	select {
	case q.wakeup <- struct{}{}:
	default:
	}
}

// release accepts packets as they become due.
func (q *queue) release() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		q.mu.Lock()
		ids := q.held.takeDue(time.Now())
		next, pending := q.held.next()
		q.mu.Unlock()
		q.send(verdictAccept, ids...)
		if pending {
			timer.Reset(time.Until(next))
		}
		select {
		case <-timer.C:
		case <-q.wakeup:
		case <-q.closing:
			return
		}
	}
}

// send sends a verdict for the given packets to the kernel.
func (q *queue) send(verdict uint32, ids ...uint32) {
	const batchSize = 256
	for batch := range slices.Chunk(ids, batchSize) {
		messages, err := verdicts(verdict, batch...)
		if err == nil {
			_, err = q.conn.SendMessages(messages)
		}
		if err != nil {
			q.fail(fmt.Errorf("release packets: %w", err))
			return
		}
	}
}

func (q *queue) isClosing() bool {
	select {
	case <-q.closing:
		return true
	default:
		return false
	}
}

// fail records the queue's first error.
func (q *queue) fail(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err == nil {
		q.err = err
	}
}

// close releases all packets and closes the queue.
func (q *queue) close() error {
	close(q.closing)
	q.mu.Lock()
	q.held.expireUnless(func(*lane) bool { return false })
	ids := q.held.takeDue(time.Now())
	q.mu.Unlock()
	q.send(verdictAccept, ids...)
	err := q.conn.Close()
	q.running.Wait()
	return err
}
