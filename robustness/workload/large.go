package workload

import (
	"fmt"
	"math"
	"strings"
)

// Large is a workload that writes values of widely varying sizes. Most exceed a disk sector, so a member's writes can be torn. Each value
// repeats a unique string, so a mix of two values never looks like a valid one.
type Large struct {
	// Clients is the number of clients (default 2). Keys is the number of keys that they share (default 3). Rate is the calls per second of
	// each client (default 6).
	Clients, Keys int
	Rate          float64
	// LeastBytes and MostBytes bound the value sizes, which are distributed log-uniformly (defaults 1 KiB and 100 KiB).
	LeastBytes, MostBytes int
}

// Name returns "large".
func (Large) Name() string { return "large" }

const largePrefix = "large/"

func (k Large) clientFuncs() []clientFunc {
	return paced(or(k.Clients, 2), or(k.Rate, 6), func(c *client, _ int) {
		l := &large{client: c, keys: or(k.Keys, 3), least: or(k.LeastBytes, 1<<10), most: or(k.MostBytes, 100<<10)}
		for c.next() {
			l.step()
		}
	})
}

// large is one client that writes large values.
type large struct {
	*client
	keys, least, most int
}

func (l *large) step() {
	key := fmt.Sprint(largePrefix, "k", l.random.IntN(l.keys))
	switch n := l.random.IntN(10); {
	case n < 7:
		_, _ = l.put(putRequest(key, l.largeValue()))
	case n < 8:
		_, _ = l.txn(guarded(key, compareVersion(key, 0), putOp(putRequest(key, l.largeValue()))))
	default:
		_, _ = l.read(getRequest(key))
	}
}

// largeValue returns a unique value of random size.
func (l *large) largeValue() string {
	size := float64(l.least) * math.Pow(float64(l.most)/float64(l.least), l.random.Float64())
	part := l.value() + " "
	return strings.Repeat(part, int(size)/len(part)+1)
}
