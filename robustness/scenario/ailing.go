package scenario

import "time"

// ailingLeaders are the scenarios in which the leader has a fault, but keeps its quorum. The fault lasts well beyond a handover.
func ailingLeaders() []Scenario {
	load := []string{"mixed", "watches", "readers", "leases"}
	lasting := func(fault string, amount int) func(*Draw) {
		return func(d *Draw) { d.throughout(fault, "leader", amount) }
	}
	return []Scenario{
		{
			Name: "ailing-loss", What: "the leader loses 2% of its packets, and then whichever member leads loses 10%",
			Load: load, Duration: 35 * time.Second,
			Faults: func(d *Draw) {
				const each = 15 * time.Second
				d.add(quiet, each, "loss", "leader", 2)
				d.add(quiet+each+brief, each, "loss", "leader", 10)
			},
		},
		{Name: "ailing-cpu", What: "the leader runs for a tenth of the time", CPU: true, Load: load, Faults: lasting("cpu-starve", 10)},
		{Name: "ailing-pauses", What: "the leader pauses for 0.5 s in every second", Load: load, Faults: lasting("stutter", 500)},
		{Name: "ailing-link", What: "the leader cannot reach one follower", Load: load, Faults: lasting("broken-link", 0)},
	}
}
