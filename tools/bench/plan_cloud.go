package main

import (
	"context"
	"fmt"
	"time"

	"quoin.dev/quoin/tools/bench/load"
)

const (
	// cloudRows is the value of -rows that selects what cloudTargets need.
	cloudRows       = "cloud"
	cloudQuotaBytes = 1 << 30
)

// cloudScenes run on the disks and links that people rent.
func cloudScenes() []scene {
	of := func(name, help string, run func(context.Context, *runner, *group) (values, error)) row {
		return row{name: name, help: help, kind: kindOutage, outage: run}
	}
	counted, small := site{Disk: true}, site{IOPS: 500, MBPerSecond: 25}
	fill := fillRow("", "", 1000, 32, 256)
	get := func(role string) row {
		r := loadRow("far-get-"+role, "members 20 ms apart: linearizable gets of 20 clients at a "+role, 20,
			load.Request{Kind: load.Get, Keys: 1000, KeyBytes: 32, ValueBytes: 256})
		r.atFollower = role == "follower"
		return r
	}
	put := func(name, help string, s site) scene {
		s.ClientRTT = 40 * time.Millisecond
		return scene{site: s, rows: []row{loadRow(name, "a client 40 ms away sends 16 puts of 1 MB at a time"+help, 16,
			load.Request{Kind: load.Put, Keys: 1000, KeyBytes: 32, ValueBytes: 1_000_000})}}
	}
	scenes := []scene{
		{trio: true, together: true, site: counted, rows: []row{of("wear-put", "three members with 30 MB, five puts of 500 B a second", wearOfPuts)}},
		{trio: true, together: true, site: site{countPeers: true}, rows: []row{of("wear-idle", "traffic between three idle members", wearOfIdling)}},
		{growing: true, together: true, site: counted, rows: []row{of("wear-leases", "20,000 idle leases of 30 days", wearOfLeases)}},
		{growing: true, together: true, site: small, rows: []row{
			of("disk-compact", "500 IOPS, 25 MB/s: 50 puts a second while 30,000 of 60,000 rows of 5 kB are compacted", duringCompaction),
			of("disk-reuse", "300 puts of 2 kB a second after disk-compact", afterCompaction),
		}},
		{growing: true, together: true, site: site{SyncDelay: 30 * time.Millisecond}, rows: []row{
			of("disk-uneven", "syncs vary around 30 ms: 50 puts a second while 30,000 of 60,000 rows of 1 kB are compacted", duringUnevenCompaction),
		}},
		{growing: true, site: small, flags: []string{fmt.Sprint("--quota-backend-bytes=", cloudQuotaBytes)}, rows: []row{
			of("disk-quota", "500 IOPS, 25 MB/s: 50 puts a second while 16 clients fill the last fifth of a 1 GiB quota with 100 kB values", fillQuota),
		}},
		{growing: true, site: small, rows: []row{of("disk-recover", "500 IOPS, 25 MB/s: start after SIGKILL, with 30 MB and 300 puts a second", recoverFromKill)}},
		{trio: true, site: site{PeerRTT: 20 * time.Millisecond}, fill: &fill, rows: []row{get("leader"), get("follower")}},
		put("far-put", "", site{}),
		put("far-put-1g", "; quoin has 1 GiB of memory", site{memoryBytes: 1 << 30}),
		put("far-put-balanced", " through a TLS load balancer next to it; quoin has 1 GiB of memory", site{memoryBytes: 1 << 30, balanced: true}),
	}
	for i := range scenes {
		s := &scenes[i]
		s.name, s.extra, s.once = s.rows[0].name, true, s.rows[0].outage != nil
	}
	return scenes
}

var cloudTargets = []target{
	{what: "five puts a second: bytes written", row: "wear-put", metric: metricDiskEach, unit: unitRatio, most: 0.3},
	{what: "the same, flushes", row: "wear-put", metric: metricFlushesEach, unit: unitRatio, most: 0.5},
	{what: "the same, CPU", row: "wear-put", metric: metricBusy, unit: unitRatio, most: 1},
	{what: "traffic of three idle members", row: "wear-idle", metric: metricPeerTraffic, unit: unitRatio, most: 1.3},
	{what: "20,000 idle leases: written in a minute", row: "wear-leases", metric: metricDiskMinute, unit: unit{suffix: " kB", factor: 1}, most: 200},
	{what: "small disk: put p99 during a compaction", row: "disk-compact", metric: metricP99, unit: unitMS, most: 200},
	{what: "the same, duration of the compaction", row: "disk-compact", metric: metricCompaction, unit: unitSeconds},
	{what: "uneven syncs: duration of a compaction", row: "disk-uneven", metric: metricCompaction, unit: unitSeconds},
	{what: "small disk: put p99 after a compaction", row: "disk-reuse", metric: metricP99, unit: unitRatio, most: 1},
	{what: "put p99 while another client fills the quota", row: "disk-quota", metric: metricP99, unit: unitMS, most: 500},
	{what: "small disk: recovery after SIGKILL", row: "disk-recover", metric: metricStart, unit: unitSeconds},
	{what: "members 20 ms apart: get p50 at the leader", row: "far-get-leader", metric: metricP50, unit: unitMS, most: 25},
	{what: "the same at a follower", row: "far-get-follower", metric: metricP50, unit: unitMS, most: 25},
	{what: "puts of 1 MB from 40 ms away", row: "far-put", metric: metricOps, unit: unitRatio, least: 1},
	{what: "the same with 1 GiB of memory", row: "far-put-1g", metric: metricOps, unit: unitRatio, least: 1},
	{what: "the same behind a TLS load balancer", row: "far-put-balanced", metric: metricOps, unit: unitRatio, least: 1},
	{what: "a flood of watch events: p99 from the put", row: "watch-flood", metric: metricP99, unit: unitRatio},
}
