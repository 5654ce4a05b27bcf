package scenario

import (
	"slices"
	"time"
)

// repairFlags make members detect damage while a fault lasts, and allow more repairs than a real disk should need.
var repairFlags = []string{"--scrub-interval=500ms", "--max-repairs=100"}

// spaced injects faults in turn, with time for a repair between them.
func spaced(victims []string, faults ...string) func(*Draw) {
	const interval = 4 * time.Second
	return func(d *Draw) {
		for n, at := 0, quiet; n == 0 || at+interval <= d.End-quiet; n, at = n+1, at+interval {
			d.add(at, d.between(short, 2*brief), faults[n%len(faults)], d.pick(victims...), 0)
		}
	}
}

// damages returns the scenarios in which members must repair their files from their peers.
func damages() []Scenario {
	either := []string{"leader", "follower"}
	return []Scenario{
		{
			Name: "damage-one", What: "the files of a running or stopped member are damaged, and it must repair itself",
			Flags: slices.Concat(repairFlags, frequentSnapshots), Load: []string{"mixed", "watches", "leases"}, Duration: 40 * time.Second,
			Ends: []string{"damage-db", "damage-wal"}, Faults: spaced(either, "damage-db", "damage-db", "damage-wal"),
		},
		{
			Name: "damage-power-cut", What: "a member's files are damaged at a power cut, or cannot be read, and it must repair itself", Disk: true,
			Flags: slices.Concat(repairFlags, frequentSnapshots), Duration: 40 * time.Second,
			Ends:   []string{"unreadable-db", "unreadable-wal"},
			Faults: spaced(either, "damage-db", "damage-wal", "unreadable-db", "unreadable-wal"),
		},
		{
			// Without snapshots, the victims' WALs reach back to any database that the third member has.
			Name: "damage-two", What: "the databases of two of three members are damaged in different places, and both must repair from the third",
			Flags: repairFlags, Duration: 30 * time.Second, Ends: []string{"damage-db"}, Faults: spaced([]string{"majority"}, "damage-db"),
		},
	}
}
