package scenario

import "time"

// once injects a single fault whose victims stay down briefly. The rest of the run covers the recovery and the time after it.
func once(victims string, faults ...string) func(*Draw) {
	return func(d *Draw) { d.add(2*quiet, d.between(short/5, brief), d.pick(faults...), victims, 0) }
}

// every repeats a fault at an interval that leaves time for recovery. It cycles through the victims.
func every(interval time.Duration, fault string, victims ...string) func(*Draw) {
	return func(d *Draw) {
		for n, at := 0, quiet; n == 0 || at+interval <= d.End; n, at = n+1, at+interval {
			d.add(at, d.between(short/5, 2*brief), fault, victims[n%len(victims)], 0)
		}
	}
}

// losses returns the scenarios in which data directories are emptied or replaced. All members must run quoin.
func losses() []Scenario {
	return []Scenario{
		{
			Name: "wipe-one", What: "the leader or a follower restarts with an empty data directory, and must rejoin by itself",
			Load: []string{"mixed", "watches", "leases"}, Faults: every(6*time.Second, "wipe", "leader", "follower"),
		},
		{
			Name: "wipe-two-of-five", What: "two of five members restart with empty data directories at once, and both must rejoin", Members: of(5, Quoin),
			Faults: every(8*time.Second, "wipe", "minority"),
		},
		{
			Name: "rollback-one", What: "the leader or a follower restarts with an older copy of its data directory, and must rejoin by itself",
			Faults: every(9*time.Second, "rollback", "leader", "follower"),
		},
		{
			Name: "wipe-outage", What: "after an outage, a stale member and an emptied one start before the only member with the latest writes",
			Duration: 14 * time.Second, Faults: once("follower", "wipe-outage"), Quick: true,
		},
		{
			Name: "rollback-outage", What: "after an outage, a stale member and a rolled-back one start before the only member with the latest writes",
			Faults: func(d *Draw) { once(d.anyMember(), "rollback-outage")(d) },
		},
		{
			Name: "wipe-majority", What: "two of three members restart empty and bootstrap again; the intact one starts last and must keep its data",
			Duration: 25 * time.Second, Flags: frequentSnapshots, Faults: once("majority", "wipe-outage"),
		},
		{
			Name: "rollback-majority", What: "two of three members restart from older copies; the intact one starts last and must keep its data",
			Duration: 30 * time.Second, Flags: frequentSnapshots, Faults: once("majority", "rollback-outage"),
		},
		{
			Name: "lose-majority", What: "two of three members are emptied or rolled back while the third runs: no member may serve without its writes",
			Duration: 30 * time.Second, Faults: once("majority", "wipe", "rollback"),
		},
		{
			Name: "lose-all", What: "all members are emptied or rolled back, and the operator restores them from a backup",
			Duration: 25 * time.Second, Faults: once("all", "wipe", "rollback"),
		},
		{
			Name: "restore-one", What: "one member of a running cluster is restored from a snapshot, and must not serve until its directory is moved aside",
			Faults: func(d *Draw) { once(d.anyMember(), "restore", "restore", "restore-bumped")(d) },
		},
		{
			Name: "restore-majority", What: "two of three members are restored from an older snapshot while the third runs, which must keep its data",
			Duration: 30 * time.Second, Faults: once("majority", "restore"),
		},
		{
			Name: "restore-different", What: "all members are restored, from different snapshots",
			Faults: once("all", "restore"),
		},
		{
			Name: "restore-bumped", What: "all members are restored from one snapshot, but only some with --bump-revision",
			Faults: once("all", "restore-bumped"),
		},
	}
}
