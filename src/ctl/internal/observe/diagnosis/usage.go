package diagnosis

import (
	"fmt"

	"quoin.dev/ctl/internal/observe/top"
	"quoin.dev/pkg/human"
)

// Full reports whether the member's database is close to its quota.
func (m *Member) Full() bool {
	percent := int64(fullPercent)
	if m.Policy != nil && m.Policy.QuotaCompaction {
		percent = fullOfHistoryPercent
	}
	quota := m.Status.GetDbSizeQuota()
	return quota > 0 && m.countedBytes() >= quota/100*percent
}

// countedBytes returns the size that counts against the quota.
func (m *Member) countedBytes() int64 {
	if m.Policy != nil && m.Policy.AutoDefrag {
		return m.Status.GetDbSizeInUse()
	}
	return m.Status.GetDbSize()
}

// checkUsage names the top consumer of a member that is overloaded or close to its quota.
func (an *analyzer) checkUsage(m *Line) {
	if memory := m.Top.GetMemory(); memory.GetOverloaded() {
		text := fmt.Sprintf("%s is overloaded: it delays or refuses large requests, or resets unread watches. "+
			"Clients now hold %s of the %s of memory available to them.",
			m.name(), human.Bytes(uint64(memory.ClientBytes)), human.Bytes(uint64(memory.ClientLimitBytes)))
		if client := top.HeaviestClient(m.Top); client != "" {
			text += " The top consumer is " + client + "."
		}
		an.addReason(Degraded, "%s For details, run %s.", text, an.command("top"))
	}
	if m.Space == nil || an.facts.IgnoreQuota {
		return
	}
	if largest := top.LargestConsumer(m.Space); largest != "" {
		an.addReason(Degraded, "The top consumer of space on %s is %s. For details, run %s.", m.name(), largest, an.command("top", "space"))
	}
}
