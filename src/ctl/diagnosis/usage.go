package diagnosis

import (
	"fmt"

	"quoin.dev/ctl/internal/top"
	"quoin.dev/pkg/human"
)

// Full reports whether the member's database is close to its quota.
func (m *Member) Full() bool { return isFull(m.Status) }

// checkUsage names the top consumer of a member that is overloaded or close to its quota.
func (an *analyzer) checkUsage(m *Line) {
	if memory := m.Top.GetMemory(); memory.GetOverloaded() {
		text := fmt.Sprintf("%s is overloaded and delays or refuses large requests. Clients hold %s of the %s of memory available to them.",
			m.name(), human.Bytes(uint64(memory.ClientBytes)), human.Bytes(uint64(memory.ClientLimitBytes)))
		if client := top.HeaviestClient(m.Top); client != "" {
			text += " The top consumer is " + client + "."
		}
		an.addReason(Degraded, "%s For details, run %s.", text, an.command("top"))
	}
	if m.Space == nil {
		return
	}
	if largest := top.LargestConsumer(m.Space); largest != "" {
		an.addReason(Degraded, "The top consumer of space on %s is %s. For details, run %s.", m.name(), largest, an.command("top space"))
	}
}
