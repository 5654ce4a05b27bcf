package sim

import "time"

// ailments are the faults with which a leader keeps its quorum, and delays or fails clients until it hands over.
var ailments = []string{"loss-2", "loss-10", "starve", "stutter", "broken-link"}

// lose returns a fault that loses a percentage of the packets between the victim and its peers.
func lose(percent int) func(*machine, injection) {
	return func(m *machine, s injection) {
		m.world.network.lossPercent[m.host] += percent
		time.Sleep(s.duration)
		m.world.network.lossPercent[m.host] -= percent
	}
}

// starve lets the process run for a tenth of each period of a CPU quota.
func starve(m *machine, s injection) {
	const period = 100 * time.Millisecond
	pauseRepeatedly(m, s, period*9/10, period/10)
}

// stutter pauses the process for half of the time. No pause is long enough for an election.
func stutter(m *machine, s injection) {
	half := m.config().Raft.ElectionTimeout / 2
	pauseRepeatedly(m, s, half, half)
}

func pauseRepeatedly(m *machine, s injection, paused, running time.Duration) {
	for end := m.world.now() + s.duration; m.world.now() < end; time.Sleep(running) {
		pause(m, injection{duration: paused})
	}
}

// breakLink separates the victim from one other member.
func breakLink(m *machine, s injection) {
	s.others = s.others[:min(1, len(s.others))]
	isolate(m, s)
}
