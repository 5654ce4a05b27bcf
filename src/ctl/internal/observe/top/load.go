package top

import "quoin.dev/api/usagepb"

// An Order ranks consumers.
type Order string

// The orders. ByShare ranks a consumer by the resource of which it uses the largest share.
const (
	ByShare    Order = "share"
	ByRequests Order = "requests"
	ByBytes    Order = "bytes"
	ByTime     Order = "time"
	ByMemory   Order = "memory"
)

// Orders lists all orders, the default first.
var Orders = []Order{ByShare, ByRequests, ByBytes, ByTime, ByMemory}

// Load is what a consumer uses. The rates are averages over the window.
type Load struct {
	Requests      float64 `json:"requests_per_second"`
	Errors        float64 `json:"errors_per_second"`
	ReceivedBytes float64 `json:"received_bytes_per_second"`
	SentBytes     float64 `json:"sent_bytes_per_second"`
	// Seconds equals the average number of requests in progress.
	Seconds float64 `json:"seconds_per_second"`
	// PeakBytes is the most memory that one request needed, and HeldBytes is what is held now.
	PeakBytes int64 `json:"peak_bytes"`
	HeldBytes int64 `json:"held_bytes"`
}

func loadOf(c *usagepb.Cost, from *usagepb.TopResponse) Load {
	window := from.GetWindowSeconds()
	if window <= 0 {
		return Load{}
	}
	return Load{
		Requests: c.GetRequests() / window, Errors: c.GetErrors() / window, ReceivedBytes: c.GetReceivedBytes() / window,
		SentBytes: c.GetSentBytes() / window, Seconds: c.GetSeconds() / window, PeakBytes: c.GetPeakMemoryBytes(),
	}
}

func (l *Load) add(o Load) {
	l.Requests += o.Requests
	l.Errors += o.Errors
	l.ReceivedBytes += o.ReceivedBytes
	l.SentBytes += o.SentBytes
	l.Seconds += o.Seconds
	l.PeakBytes = max(l.PeakBytes, o.PeakBytes)
	l.HeldBytes += o.HeldBytes
}

func (l Load) bytes() float64  { return l.ReceivedBytes + l.SentBytes }
func (l Load) memory() float64 { return float64(max(l.HeldBytes, l.PeakBytes)) }

// plentyBytes keeps a client that holds all of very little memory from ranking first by share.
const plentyBytes = 16 << 20

func (l Load) shareOf(total Load, order Order) float64 {
	switch order {
	case ByRequests:
		return ratio(l.Requests, total.Requests)
	case ByBytes:
		return ratio(l.bytes(), total.bytes())
	case ByTime:
		return ratio(l.Seconds, total.Seconds)
	case ByMemory:
		return ratio(l.memory(), total.memory())
	}
	return max(l.shareOf(total, ByRequests), l.shareOf(total, ByBytes), l.shareOf(total, ByTime),
		ratio(l.HeldBytes, max(total.HeldBytes, plentyBytes)))
}

func ratio[T int64 | float64](part, whole T) float64 {
	if whole <= 0 {
		return 0
	}
	return min(float64(part)/float64(whole), 1)
}
