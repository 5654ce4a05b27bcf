// Package backup tests quoin-backup from outside, with clusters of quoin and etcd, a real S3 server and local directories. What a
// restore must contain is read from the original cluster with etcd's client. Run it in e2e/interop:
//
//	GOWORK=off go test ./backup
//	INTEROP_BACKUP_FAULTS=10m GOWORK=off go test ./backup -run TestRandomFaults -parallel 6 -timeout 1h -v
//
// INTEROP_BACKUP_FAULTS is the duration of the random faults, and selects every combination of server and destination. INTEROP_SEED
// repeats the sequence of faults, though not the timing of the processes. The tests of full and read-only disks need to mount a
// tmpfs, and are skipped without that right.
package backup
