//go:build linux

package netfault

import (
	"container/heap"
	"time"
)

// heldPacket is a packet that the kernel holds until it receives a verdict.
type heldPacket struct {
	id          uint32
	lengthBytes int
	due         time.Time
	lane        *lane
}

// held is a min-heap of queued packets, ordered by release time and then by arrival.
type held struct {
	packets []heldPacket
	bytes   int
}

func (h *held) Len() int { return len(h.packets) }

func (h *held) Less(i, j int) bool {
	a, b := h.packets[i], h.packets[j]
	if a.due.Equal(b.due) {
		// Packet IDs are sequential and may wrap around.
		return int32(a.id-b.id) < 0
	}
	return a.due.Before(b.due)
}

func (h *held) Swap(i, j int) { h.packets[i], h.packets[j] = h.packets[j], h.packets[i] }

func (h *held) Push(x any) { h.packets = append(h.packets, x.(heldPacket)) }

func (h *held) Pop() any {
	last := len(h.packets) - 1
	p := h.packets[last]
	h.packets = h.packets[:last]
	return p
}

func (h *held) add(p heldPacket) {
	h.bytes += p.lengthBytes
	heap.Push(h, p)
}

// next returns the earliest release time, or false if no packet is held.
func (h *held) next() (time.Time, bool) {
	if len(h.packets) == 0 {
		return time.Time{}, false
	}
	return h.packets[0].due, true
}

// takeDue removes the packets that are due by now, and returns their IDs in release order.
func (h *held) takeDue(now time.Time) []uint32 {
	var ids []uint32
	for len(h.packets) > 0 && !h.packets[0].due.After(now) {
		p := heap.Pop(h).(heldPacket)
		h.bytes -= p.lengthBytes
		ids = append(ids, p.id)
	}
	return ids
}

// expireUnless makes all packets due immediately, except those whose lane is kept.
func (h *held) expireUnless(kept func(*lane) bool) {
	for i := range h.packets {
		if !kept(h.packets[i].lane) {
			h.packets[i].due = time.Time{}
		}
	}
	heap.Init(h)
}
