package scenario

import "time"

// proxies returns the scenarios whose clients reach the cluster through the gRPC proxy.
func proxies() []Scenario {
	load := []string{"mixed", "watches", "subscribers"}
	const (
		// outage is longer than the watch-liveness check allows a watch to be silent.
		outage = 22 * time.Second
		// gap allows for the proxy's round robin: every client may have a request at the failed member and wait for its deadline.
		gap = 15 * time.Second
	)
	return []Scenario{
		{
			Name: "proxy-isolate", What: "a member behind the gRPC proxy is partitioned from its peers for a long time, but not from the proxy",
			Proxy: true, Load: load, Duration: outage, Gap: gap, Quick: true,
			Faults: func(d *Draw) { d.throughout("isolate", d.pick("leader", "follower"), 0) },
		},
		{
			Name: "proxy-pause", What: "a member behind the gRPC proxy is paused for a long time, with its connections open",
			Proxy: true, Load: load, Duration: outage, Gap: gap,
			Faults: func(d *Draw) { d.throughout("pause", d.pick("leader", "follower"), 0) },
		},
		{
			Name: "proxy-kill", What: "the leader, a majority or all members behind the gRPC proxy are killed, with leases and locks in use",
			Proxy: true, Load: append([]string{"leases", "locks"}, load...), Duration: 30 * time.Second,
			Faults: func(d *Draw) {
				d.series(series{least: short, most: 2 * brief, rest: extended, fault: func() (string, string, int) {
					return "kill", d.pick("leader", "leader", "majority", "all"), 0
				}})
			},
		},
		{
			Name: "proxy-compact", What: "history is compacted while members behind the gRPC proxy are killed, paused and partitioned",
			Proxy: true, Load: load, Flags: frequentSnapshots, Duration: 30 * time.Second, Gap: gap,
			Faults: func(d *Draw) {
				d.throughout("compact", "all", 0)
				d.series(series{least: brief, most: extended, rest: long, fault: func() (string, string, int) {
					return d.pick("kill", "pause", "isolate"), d.anyMember(), 0
				}})
			},
		},
		{
			Name: "proxy-kubernetes", What: "a control plane lists, watches and compacts through the gRPC proxy while members fail",
			Proxy: true, Load: []string{"kubernetes"}, Duration: 30 * time.Second, Gap: gap,
			Faults: func(d *Draw) {
				d.series(series{least: brief, most: extended, rest: long, fault: func() (string, string, int) {
					return d.pick("kill", "pause", "isolate"), d.pick("leader", "follower"), 0
				}})
			},
		},
	}
}
