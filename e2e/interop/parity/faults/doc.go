// Package faults checks that no client is worse off with quoin than with etcd during a fault.
//
// A case is a number, which selects a fault, its victim, a compaction, a version of etcd's client, its endpoints, its login, the number of
// clients, their distance and their timeout. It runs on three etcd members and on three quoin members at the same time.
//
//	GOWORK=off go test ./parity/faults                                                         # the cases that CI runs
//	PARITY_FAULT_SEED=5000 PARITY_FAULT_CASES=300 GOWORK=off go test -v -timeout 1h ./parity/faults  # cases 5000 to 5299
//	PARITY_FAULT_CASE=5123,5124 GOWORK=off go test -v ./parity/faults                          # these cases
//
// With -v, each case prints one line that contains its PARITY_FAULT_CASE. PARITY_FAULT_PARALLEL is how many cases run at a time.
// PARITY_FAULT_SERVER replaces quoin: with "released" for the latest release, with the absolute path of a binary, or with "etcd", which
// checks the suite for false alarms.
//
// # Verdict
//
// A missed or repeated event fails a case at once. Otherwise, the suite compares failed calls, the longest call and the most attempts of
// each kind of call, lost leases, watches that end or fall behind, and streams opened per second. If no member is out of service for
// 10 election timeouts, it also compares reopened watch streams, and watch responses without events.
//
// Raft's timeouts are random. So a few measures have a tolerance, which verdict_test.go states, and a case that looks worse runs up to
// four times. It fails if one measure is worse in every run than in etcd's worst run. A run whose fault has not taken effect is repeated.
//
// While one member is cut off for long, quoin must also keep its own promises. With three endpoints, no lease is lost, and no put or get
// with a timeout fails from 5 s on. Watches without a token deliver events again within 15 s, behind a load balancer too.
//
// There are three exceptions, all the price of moving clients. A watch that moves off a long cut-off member ends as compacted if the
// others have compacted past that member's revision; the suite logs that as movedCompacted. After a long loss of quorum, clients
// behind a load balancer recover up to reconnectTolerance later, because the members could not tell it from being cut off. And a call
// that fails with etcd too may fail nine round trips later still, because it is redirected again on the new connection.
//
// # Disks
//
// A slow disk delays each sync, and a frozen one blocks all writes. A throttled disk is a loop device with a limit on its bandwidth. With
// throttled-disk, a bulk writer outpaces 1 MB/s. With throttled-restart, the victim has missed 6 MB, and starts with 250 kB/s.
//
// A slow disk needs Linux 5.19. A frozen disk needs root and a loop device, and a throttled one also the cgroup controller blkio or io.
// Without them, those cases are skipped.
package faults
