//go:build linux

package netfault

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Condition describes the faults on a link. The zero value is a healthy link.
type Condition struct {
	// Drop drops all packets.
	Drop bool
	// Reset responds to every TCP packet with a reset. Setting it also closes all existing connections on the link.
	Reset bool
	// DropOverBytes drops IP packets longer than this, like a router with a smaller MTU that sends no ICMP errors. 0 means no limit.
	DropOverBytes int
	// LossPercent is the percentage of packets that are dropped at random.
	LossPercent int
	// BytesPerSecond limits the bandwidth. Excess packets are queued, and dropped if the queue is full. 0 means no limit.
	BytesPerSecond int
	// Delay is the latency added to each packet.
	Delay time.Duration
	// Jitter is the maximum deviation of a packet's delay from Delay, in either direction.
	Jitter time.Duration
	// Reorder lets a packet with a shorter delay overtake earlier ones. Without it, the order is preserved.
	Reorder bool
}

func (c Condition) shaped() bool { return c.Delay > 0 || c.BytesPerSecond > 0 }

func (c Condition) validate() error {
	switch {
	case c.Drop && c != (Condition{Drop: true}), c.Reset && c != (Condition{Reset: true}):
		return errors.New("drop and reset cannot be combined with other conditions")
	case c.LossPercent < 0 || c.LossPercent > 100:
		return fmt.Errorf("a loss of %d percent", c.LossPercent)
	case c.DropOverBytes < 0 || c.BytesPerSecond < 0 || c.Delay < 0:
		return errors.New("a negative length, rate or delay")
	case c.Delay > maxDelay:
		return fmt.Errorf("a delay of %s is more than %s", c.Delay, maxDelay)
	case c.Jitter < 0 || c.Jitter > c.Delay:
		return fmt.Errorf("a jitter of %s with a delay of %s", c.Jitter, c.Delay)
	}
	return nil
}

// String describes the condition, such as "5 % lost, delayed by 100ms".
func (c Condition) String() string {
	var words []string
	add := func(enabled bool, format string, args ...any) {
		if enabled {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(c.Drop, "dropped")
	add(c.Reset, "reset")
	add(c.DropOverBytes > 0, "dropped if longer than %d bytes", c.DropOverBytes)
	add(c.LossPercent > 0, "%d %% lost", c.LossPercent)
	add(c.BytesPerSecond > 0, "%d bytes/s", c.BytesPerSecond)
	add(c.Delay > 0 && c.Jitter == 0, "delayed by %s", c.Delay)
	add(c.Delay > 0 && c.Jitter > 0, "delayed by %s ± %s", c.Delay, c.Jitter)
	add(c.Delay > 0 && c.Jitter > 0 && c.Reorder, "out of order")
	if len(words) == 0 {
		return "good"
	}
	return strings.Join(words, ", ")
}

// Count is the traffic that a condition has affected.
type Count struct {
	Packets, Bytes uint64
	// Connections is the number of connections that were closed when the condition was set.
	Connections int
}

// None reports whether no traffic was affected.
func (c Count) None() bool { return c == Count{} }

func (c Count) plus(d Count) Count {
	return Count{Packets: c.Packets + d.Packets, Bytes: c.Bytes + d.Bytes, Connections: c.Connections + d.Connections}
}

// String formats the count, such as "12 packets (3400 bytes)".
func (c Count) String() string {
	text := fmt.Sprintf("%d packets (%d bytes)", c.Packets, c.Bytes)
	if c.Connections > 0 {
		text += fmt.Sprintf(" and %d connections", c.Connections)
	}
	return text
}
