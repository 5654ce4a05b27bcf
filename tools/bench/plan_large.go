package main

import (
	"fmt"

	"quoin.dev/quoin/tools/bench/load"
)

// largeScenes take minutes or gigabytes, so they run once and only for A. The longest is last: an interrupt then loses the least.
func largeScenes(keys int64) []scene {
	bulk := func(name, help string, keys int64, keyBytes, valueBytes int) *row {
		return &row{name: name, help: help, kind: kindBulkFill, request: load.Request{Keys: keys, KeyBytes: keyBytes, ValueBytes: valueBytes}}
	}
	defrag := func(name, what string, clients int) row {
		r := loadRow(name, fmt.Sprintf("puts by %d clients, and memory, while %s are defragmented", clients, what), clients,
			load.Request{Kind: load.Put, Keys: 10_000, KeyBytes: 32, ValueBytes: 256})
		r.kind = kindDefragment
		return r
	}
	grant := loadRow("lease-grant-1m", "grant 1M leases of an hour, 1000 clients", 1000,
		load.Request{Kind: load.Grant, Keys: keys, KeyBytes: 32, Leased: true, Each: true})
	grant.kind = kindFill
	conns := int(keys / 1000)
	storeBytes := keys * 16_000
	scenes := []scene{
		{name: "watch-rss-1m", rows: []row{{
			name: "watch-rss-1m", kind: kindWatchMemory, help: "memory of 1M watchers of a key each on 1000 connections", each: keys,
			request: load.Request{KeyBytes: 32}, watch: &load.Watch{Watchers: int(keys), Streams: conns, Conns: conns, Shape: load.OwnKey},
		}}},
		{name: "lease-1m", fill: &grant, rows: []row{
			{name: "lease-rss-1m", kind: kindMemory, help: "memory some seconds after lease-grant-1m", each: keys},
		}},
		{
			name: "10m", diskBytes: keys * 6000,
			fill: bulk("fill-10m", "put 10M keys of 32 B with values of 64 B in transactions: 1.5 GB", 10*keys, 32, 64),
			rows: []row{
				{name: "restart-10m", kind: kindRestart, help: "SIGTERM with 10M keys, then start until the first linearizable get"},
				defrag("defrag-10m", "10M keys", 100),
			},
		},
		{
			// The disk holds two copies at a time, the log, and what the puts add.
			name: "16g", growing: true, diskBytes: storeBytes * 28 / 10,
			flags: []string{fmt.Sprint("--quota-backend-bytes=", 2*storeBytes+8<<30)},
			fill:  bulk("fill-16g", "put 8M keys of 64 B with values of 1900 B in transactions: 16 GB", 8*keys, 64, 1900),
			rows: []row{
				// The second copy pushes the first out of the page cache. The restart and the snapshot read it back in.
				{name: "join-16g", kind: kindOutage, outage: joinAndLeave, help: "a second member for 16 GB beside puts, until it votes and serves"},
				{name: "restart-16g", kind: kindRestart, help: "SIGTERM with 16 GB, then start until the first linearizable get"},
				{name: "snapshot-16g", kind: kindSnapshot, help: "a snapshot of 16 GB, read by one client"},
				defrag("defrag-16g", "16 GB", 10),
			},
		},
	}
	for i := range scenes {
		scenes[i].full, scenes[i].solo, scenes[i].once = true, true, true
	}
	return scenes
}
