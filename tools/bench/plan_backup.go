package main

import (
	"context"
	"fmt"

	"quoin.dev/quoin/tools/bench/load"
)

// backupScenes measure quoin-backup with a local directory as its destination. The rows with puts are last, since they grow the store.
func backupScenes(keys int64) []scene {
	fill := func(keys int64, valueBytes int) *row {
		return &row{kind: kindBulkFill, request: load.Request{Keys: keys, KeyBytes: 64, ValueBytes: valueBytes}}
	}
	backup := func(name, help string, clients int, measure func(*backupRun, context.Context) (values, error)) row {
		r := loadRow(name, help, clients, load.Request{Kind: load.Put, Keys: 10_000, KeyBytes: 32, ValueBytes: 256})
		r.kind, r.backup, r.total = kindBackup, measure, keys/10
		return r
	}
	return []scene{
		{name: "backup-1g", solo: true, once: true, diskBytes: keys * 8000, fill: fill(keys, 880), rows: []row{
			backup("backup-once", "quoin-backup once --verify=false of 1 GB, and etcdctl snapshot save", 0, (*backupRun).unverified),
			backup("backup-verify", "quoin-backup once of 1 GB with its trial restore, and etcdctl snapshot save", 0, (*backupRun).verified),
			backup("backup-restore", "quoin-backup restore of 1 GB and 100k revisions, and etcdutl snapshot restore", 0, (*backupRun).restore),
			backup("backup-copy-1", "puts by 1 client, alone and while quoin-backup makes and verifies a full copy", 1, (*backupRun).putsDuringCopy),
			backup("backup-slow-1", "backup-copy-1 with --max-rate=50MB/s", 1, (*backupRun).putsDuringSlowCopy),
			backup("backup-run-1", "puts by 1 client, alone and while quoin-backup run stores increments", 1, (*backupRun).putsDuringRun),
			backup("backup-copy-100", "backup-copy-1 with 100 clients", 100, (*backupRun).putsDuringCopy),
			backup("backup-run-100", "backup-run-1 with 100 clients", 100, (*backupRun).putsDuringRun),
			backup("backup-slow-100", "backup-slow-1 with 100 clients", 100, (*backupRun).putsDuringSlowCopy),
		}},
		{
			// The disk holds the store, its log, the copy and one restored directory.
			name: "backup-10g", solo: true, once: true, full: true, diskBytes: keys * 36_000, fill: fill(5*keys, 1900),
			flags: []string{fmt.Sprint("--quota-backend-bytes=", keys*20_000+8<<30)},
			rows:  []row{backup("backup-10g", "peak memory of quoin-backup once, run and restore with 10 GB", 0, (*backupRun).memory)},
		},
	}
}
