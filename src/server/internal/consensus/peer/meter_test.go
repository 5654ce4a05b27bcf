package peer

import "testing"

// The sender of a request chooses its own ID.
func TestMeterIsBounded(t *testing.T) {
	var m Meter
	m.Active(1, true)
	for id := range uint64(10_000) {
		m.Received(id, 1)
	}
	m.Sent(20_000, 1) // to a member that joined later
	var links, received uint64
	known := map[uint64]bool{}
	m.Each(func(id uint64, l *Link) { links, received, known[id] = links+1, received+l.ReceivedBytes.Load(), true })
	if links > 1000 || received != 10_000 || !known[1] || !known[20_000] {
		t.Errorf("%d links have received %d bytes; the members have their own: %v, %v", links, received, known[1], known[20_000])
	}
}
