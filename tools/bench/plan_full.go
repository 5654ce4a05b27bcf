package main

import "quoin.dev/quoin/tools/bench/load"

// fullScenes is what -full adds, except for largeScenes. All sizes are proportional to keys, and match the rows' names at one million.
func fullScenes(keys int64) []scene {
	const small = 10_000 // keys
	getFill := fillRow("", "", small, 32, 256)
	get := loadRow("get-lin-trio", "linearizable get of one key, 1000 clients spread over three members; CPU of all three", 1000,
		load.Request{Kind: load.Get, Keys: small, KeyBytes: 32, ValueBytes: 256})
	get.spread = true
	fan := func(name, help string, streams, conns int) scene {
		put := load.Request{Kind: load.Put, Keys: 1, KeyBytes: 32, ValueBytes: 256, Timed: true}
		return scene{name: name, rows: []row{watchRow(name, "events of one key at 1000 watchers "+help+", puts in lockstep",
			1, put, load.Watch{Watchers: 1000, Streams: streams, Conns: conns, Shape: load.OneKey, Lockstep: true})}}
	}
	bigRange := func(name, help string, valueBytes int) scene {
		fill := fillRow("", "", keys/10, 32, valueBytes)
		return scene{name: name, fill: &fill, rows: []row{{
			name: name, kind: kindRangeMemory, help: "peak memory above before while one response carries 100k keys with " + help,
			request: load.Request{Kind: load.Range, Keys: keys / 10, KeyBytes: 32, ValueBytes: valueBytes},
		}}}
	}
	scenes := []scene{
		{name: "get-lin-trio", trio: true, fill: &getFill, rows: []row{get}},
		fan("watch-1k", "on 100 streams", 100, 20),
		fan("stream-1k", "with a stream each", 1000, 100),
		bigRange("range-100k", "256 B values", 256),
		bigRange("range-100k-1kb", "1 KB values", 1000),
		{name: "leader-silent", trio: true, rows: []row{{
			name: "leader-silent", kind: kindOutage, outage: leaderSilent,
			help: "three members, SIGSTOP of the leader while the others get a put every 2 ms: longest time without one, 9 trials",
		}}},
		{name: kubernetesRow, apiServer: true, once: true, rows: []row{{
			name: kubernetesRow, kind: kindKubernetes, total: keys / 50,
			help: "memory some seconds after a Kubernetes API server has created 20,000 config maps of 1 KB",
		}}},
	}
	for i := range scenes {
		scenes[i].full = true
	}
	return scenes
}
