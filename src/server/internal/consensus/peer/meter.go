package peer

import (
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/meter"
)

// Limits of the IDs that have their own metrics. Further ones share those of ID 0. The sender of a request chooses its own ID, so
// requests alone may add only a few, and cannot crowd out the members.
const (
	maxLinks       = 512
	maxSenderLinks = 64
)

// Meter is an Observer that keeps metrics per peer. The zero value is ready to use.
type Meter struct {
	// Removed reports whether a member has left the cluster, which ends its metrics. It may be nil, and is set before any other use.
	Removed func(id uint64) bool

	links sync.Map     // *Link by id
	count atomic.Int64 // of links
}

// Link holds the metrics of one peer.
type Link struct {
	SentBytes, ReceivedBytes      meter.Counter
	SendFailures, ReceiveFailures meter.Counter
	RoundTrip                     *meter.Histogram
	Up                            atomic.Bool
	Losses                        meter.Counter // times that the link went down
	SnapshotsSent, SnapshotsTaken Transfers
}

// Transfers holds the metrics of snapshot transfers in one direction.
type Transfers struct {
	UnderWay     atomic.Int64
	Done, Failed meter.Counter
	Took         *meter.Histogram // duration of successful transfers
}

func newTransfers() Transfers {
	return Transfers{Took: meter.New(meter.Seconds(100*time.Millisecond, 10))}
}

// Each calls f for every other member that there has been traffic with.
func (m *Meter) Each(f func(id uint64, l *Link)) {
	m.prune()
	m.links.Range(func(id, l any) bool {
		f(id.(uint64), l.(*Link))
		return true
	})
}

// prune drops the links of removed members. Doing that once at the removal would not suffice, since traffic with them ends later.
func (m *Meter) prune() {
	if m.Removed == nil {
		return
	}
	m.links.Range(func(id, l any) bool {
		if m.Removed(id.(uint64)) && m.links.CompareAndDelete(id, l) {
			m.count.Add(-1)
		}
		return true
	})
}

func (m *Meter) link(id uint64) *Link { return m.linkWithin(id, maxLinks) }

func (m *Meter) sender(id uint64) *Link { return m.linkWithin(id, maxSenderLinks) }

func (m *Meter) linkWithin(id uint64, limit int64) *Link {
	if l, ok := m.links.Load(id); ok {
		return l.(*Link)
	}
	m.prune()
	if id != 0 && m.count.Load() >= limit {
		return m.link(0)
	}
	l, known := m.links.LoadOrStore(id, &Link{
		RoundTrip:     meter.New(meter.Seconds(100*time.Microsecond, 16)),
		SnapshotsSent: newTransfers(), SnapshotsTaken: newTransfers(),
	})
	if !known {
		m.count.Add(1)
	}
	return l.(*Link)
}

// Sent implements Observer.
func (m *Meter) Sent(to uint64, bytes int) { m.link(to).SentBytes.Add(uint64(bytes)) }

// Received implements Observer.
func (m *Meter) Received(from uint64, bytes int) { m.sender(from).ReceivedBytes.Add(uint64(bytes)) }

// SendFailed implements Observer.
func (m *Meter) SendFailed(to uint64) { m.link(to).SendFailures.Inc() }

// ReceiveFailed implements Observer.
func (m *Meter) ReceiveFailed(from uint64) { m.sender(from).ReceiveFailures.Inc() }

// RoundTrip implements Observer.
func (m *Meter) RoundTrip(to uint64, d time.Duration) { m.link(to).RoundTrip.Observe(d) }

// Active implements Observer.
func (m *Meter) Active(id uint64, up bool) {
	l := m.link(id)
	if l.Up.Swap(up) && !up {
		l.Losses.Inc()
	}
}

// SnapshotSend implements Observer.
func (m *Meter) SnapshotSend(to uint64) func(ok bool) { return m.link(to).SnapshotsSent.begin() }

// SnapshotReceive implements Observer.
func (m *Meter) SnapshotReceive(from uint64) func(ok bool) {
	return m.sender(from).SnapshotsTaken.begin()
}

func (t *Transfers) begin() func(ok bool) {
	begun := time.Now()
	t.UnderWay.Add(1)
	return func(ok bool) {
		t.UnderWay.Add(-1)
		if !ok {
			t.Failed.Inc()
			return
		}
		t.Done.Inc()
		t.Took.Since(begun)
	}
}

// SentBytes returns the total that was sent to all members.
func (m *Meter) SentBytes() (sum uint64) {
	m.Each(func(_ uint64, l *Link) { sum += l.SentBytes.Load() })
	return sum
}
