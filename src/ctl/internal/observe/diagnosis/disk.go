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
	// Bytes of entries wait for the disk. Beyond LimitBytes, so do requests. A disk that is only slow delays them earlier.
	Bytes      uint64
	LimitBytes uint64 `json:"limit_bytes"`
}

// stalledText is a part of the error that a member reports in the condition disk_stalled.
const stalledText = "disk is stalled"

// Stalled reports whether the member responds, but no quorum can rely on its disk.
func (m *Member) Stalled() bool {
	return m.WriteTimedOut || m.Disk != nil && m.Disk.Stalled || m.is("disk_stalled", stalledText)
}

// checkDisk reports a disk that clients may not notice, since the member serves them from memory.
func (an *analyzer) checkDisk(m *Member) {
	d := m.Disk
	switch {
	case m.WriteTimedOut:
		an.addReason(Degraded, "%s did not store a test write in time, so the cluster cannot rely on it for a quorum. "+
			"Unless it is catching up, check its disk, the kernel log and its peer connections.", m.name())
		return
	case d == nil:
		return
	}
	delay := time.Duration(d.Milliseconds) * time.Millisecond
	if delay > 10*time.Second {
		delay = delay.Round(time.Second)
	}
	if !d.Stalled {
		an.addReason(Degraded, "%s's disk is slow: it is %s and %d raft log entries behind. Heavy writes through %s slow down to its pace, "+
			"and all writes will if the cluster needs it for a quorum. Check the disk's load and its bandwidth and IOPS limits.",
			m.name(), delay, d.Entries, m.name())
		return
	}
	clients := "Its clients wait for it."
	if an.facts.NoCommits {
		clients = "All writes wait."
	} else if !d.Waits && d.Bytes < d.LimitBytes {
		clients = fmt.Sprintf("It holds %s in memory; beyond %s, its clients will wait.", human.Bytes(d.Bytes), human.Bytes(d.LimitBytes))
	}
	an.addReason(Degraded, "%s's disk is stalled: it is %s and %d raft log entries behind. %s The cluster cannot rely on it for a quorum. "+
		"Check the disk and the kernel log.", m.name(), delay, d.Entries, clients)
}

// reportNoCommits explains a cluster that serves reads, because heartbeats need no disk, but cannot commit.
func (an *analyzer) reportNoCommits() {
	step := "Check the members' disks and kernel logs."
	if r := an.report; r.Working < r.Voters {
		step = "Start the members that are down, and check the disks of the others."
	}
	an.addReason(Unavailable, "Reads succeed, but a test write timed out. %s Do not restart a member that is up.", step)
}
