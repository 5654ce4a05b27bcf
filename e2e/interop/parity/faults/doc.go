// Package faults checks that no client and no operator is worse off during a fault with quoin than with etcd, or with quoin's latest
// release.
//
// A case is a number, which selects a fault, its victim, a compaction, a version of etcd's client, its endpoints, its login, the number of
// clients, their distance and their timeout, a Python client, and what an operator does. It runs on three members of each server at the
// same time. The cases that CI runs omit the latest release.
//
//	GOWORK=off go test ./parity/faults                                                              # the cases that CI runs
//	PARITY_FAULT_SEED=5000 PARITY_FAULT_CASES=300 GOWORK=off go test -v -timeout 3h ./parity/faults # cases 5000 to 5299
//	PARITY_FAULT_CASE=5123,5124 GOWORK=off go test -v ./parity/faults                               # these cases
//
// With -v, each case prints one line that contains its PARITY_FAULT_CASE. PARITY_FAULT_PARALLEL is how many cases run at a time.
// PARITY_FAULT_SERVER replaces quoin: with "released" for the latest release, with the absolute path of a binary, or with "etcd", which
// checks the suite for false alarms.
//
// Half of the cases without a token add Debian's python3-etcd3, and are skipped if it is missing. That client uses its endpoints in turn,
// repeats no call, and resumes its watch.
//
// # Operator
//
// In three cases of four, an operator starts one of these early in the fault, and repeats each command until it succeeds:
//
//   - health: `endpoint health`, /health, /readyz and /livez on all members, every 2 s.
//   - rolling-restart: restarts each member as soon as `endpoint health --cluster` passes. A member that is stopped during the fault
//     stays down until it ends.
//   - backup: `snapshot save`. Afterwards, a member must start from that file, with all that its source had served before.
//   - move-leader, defrag, and bulk-load, which is 8 MB through `txn`.
//   - replace: removes the victim, adds a learner and promotes it.
//
// The case also selects the target, which is the victim or a peer, and the tools: etcdctl and etcdutl, or those of each server.
//
// # Verdict
//
// A missed or repeated event, or a backup that does not restore, fails a case at once. Otherwise, the suite compares failed calls, the
// longest call and the most attempts of each kind of call, lost leases, watches that end or fall behind, streams opened per second, and the
// longest outage of the victim's peers. If no member is out of service for 10 election timeouts, it also compares reopened watch streams,
// and watch responses without events. For the operator, it compares commands that fail at first, checks that fail on a sound member or
// pass on one that cannot take part in a quorum, and how long the operation outlasts the fault.
//
// Raft's timeouts are random. So a few measures have a tolerance, which verdict_test.go states, and a case that looks worse runs up to
// four times. It fails if one measure is worse in every run than in the worst run of etcd, or in that of the release. A run whose fault has
// not taken effect, or whose operation fails with etcd, is repeated. The last lines of the output count and list the cases that passed only
// after a repeat.
//
// While one member is cut off for long, quoin must also keep its own promises. With three endpoints, no lease is lost, and no put or get
// with a timeout fails from 5 s on. Watches without a token deliver events again within 15 s, behind a load balancer too.
//
// There are three exceptions, all the price of moving clients. A watch that moves off a long cut-off member ends as compacted if the
// others have compacted past that member's revision; the suite logs that as movedCompacted. After a long loss of quorum, clients
// behind a load balancer recover up to reconnectTolerance later, because the members could not tell it from being cut off. And a call
// that fails with etcd too may fail nine round trips later still, because it is redirected again on the new connection.
//
// # Ailments
//
// For 14 s, the victim loses 2% or 10% of its peer packets, has a tenth of a CPU, or pauses for 0.5 s in every second. Or one link of the
// leader is broken. Peer traffic is relayed, so a lost packet is a delay of 200 ms or more, whatever retransmission timeout a server sets.
// The tenth of a CPU is a cgroup's quota, which a busy loop uses up. Those cases are skipped without writable cgroups for memory and CPU.
//
// # Disks
//
// A slow disk delays each sync, and a frozen one blocks all writes. A throttled disk is a loop device with a limit on its bandwidth. With
// throttled-disk, a bulk writer outpaces 1 MB/s. With throttled-restart, the victim has missed 6 MB, and starts with 250 kB/s.
//
// A slow disk needs Linux 5.19. A frozen disk needs root and a loop device, and a throttled one also the cgroup controller blkio or io.
// Without them, those cases are skipped.
package faults
