package diagnosis

import (
	"fmt"
	"time"

	"quoin.dev/pkg/human"
)

// SlowDisk is a member's report of how far its disk is behind the committed log.
type SlowDisk struct {
	// Stalled means that the member is not ready because of it.
	Stalled bool
	// Entries are committed and not synced. Milliseconds is how long a write waits for the disk.
	Entries      uint64
	Milliseconds int64
	// Waits means that requests are known to wait for the disk.
	Waits bool
	// Bytes of entries wait for the disk. Beyond LimitBytes, so do requests.
	Bytes      uint64
	LimitBytes uint64 `json:"limit_bytes"`
}

func (m *Member) diskStalled() bool { return m.Disk != nil && m.Disk.Stalled }

// checkDisk reports a disk that clients may not notice, since the member serves them from memory.
func (an *analyzer) checkDisk(m *Member) {
	d := m.Disk
	if d == nil {
		return
	}
	delay := time.Duration(d.Milliseconds) * time.Millisecond
	if delay > 10*time.Second {
		delay = delay.Round(time.Second)
	}
	state, effect := "slow", "Writes will wait for it if the cluster needs it for a quorum."
	if d.Stalled {
		state, effect = "stalled", "The cluster cannot rely on it for a quorum."
	}
	clients := "Its clients wait for it."
	if !d.Waits && d.Bytes < d.LimitBytes {
		clients = fmt.Sprintf("It holds %s in memory; beyond %s, its clients will wait.", human.Bytes(d.Bytes), human.Bytes(d.LimitBytes))
	}
	an.addReason(Degraded, "%s's disk is %s: it is %s and %d raft log entries behind. %s %s Check the disk and the kernel log.",
		m.name(), state, delay, d.Entries, clients, effect)
}
