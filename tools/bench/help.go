package main

// help precedes the list of flags.
const help = `Compares quoin with etcd 3.7.5: throughput, latency, CPU time and memory of one member,
and for how long a cluster of three takes no writes when something happens to it.

Usage:
  go run ./tools/bench [flags]

Examples:
  go run ./tools/bench                              the usual rows; about 45 minutes on two cores
  go run ./tools/bench -quick                       the same, small and short: does it run, is something far off?
  go run ./tools/bench -full                        also the large rows; needs 45 GB of disk, and ends with the table of targets
  go run ./tools/bench -full -rows targets          only that table; rows that are not relative to B run for A alone
  go run ./tools/bench -rows evaluation             only the targets of etcd's tool, the Kubernetes workload, restart and lease expiry
  go run ./tools/bench -rows cloud                  disk wear, small disks and distance; needs root
  go run ./tools/bench -rows put-100 -disk-iops 500 any row on a capped disk; see also -disk-mb, -sync-delay, -peer-rtt and -client-rtt
  go run ./tools/bench -rows 'tool-*'               the loads of etcd's own benchmark tool
  go run ./tools/bench -rows kube-nodes -nodes 8000 the Kubernetes workload of 8000 nodes
  go run ./tools/bench -rows kube-max -v            search for the most nodes that each server sustains
  go run ./tools/bench -rows kube-sizing -trial 3m  a Markdown table: CPU, memory and disk by number of nodes
  go run ./tools/bench -record results.json         all rows of docs/performance.md; see tools/bench/README.md
  go run ./tools/bench -rows put-1000,range-10k     only these rows
  go run ./tools/bench -rows 'get-*' -json out.json rows by pattern, the result also as JSON
  go run ./tools/bench -rows 'leader-*,rolling-*'    outages of clusters of three members
  go run ./tools/bench -rows 'bad-*' -v             what one bad member of three costs clients; the disk rows need root
  go run ./tools/bench -rows 'slow-*' -v            what a member's slow or frozen disk costs its own client; needs root
  go run ./tools/bench -rows 'proxy-*'              quoin-proxy against etcd's grpc-proxy
  go run ./tools/bench -rows 'backup-*'             quoin-backup against etcdctl and etcdutl, on a member of A
  go run ./tools/bench -rows 'overload-*' -v        greedy clients against a member with a memory limit; needs root
  go run ./tools/bench -rows 'sustained-*' -b none  the two long rows with a memory limit, without etcd
  go run ./tools/bench -rows 'cost-*' -gb 10        what a compaction, a restart, a catch-up and a repair read and send
  go run ./tools/bench -rows kube-down -gb 8        the Kubernetes workload on 8 GB, with a member down for five minutes
  go run ./tools/bench -rows 'large-*' -gb 34.4     one member with 32 GiB under a memory limit of 8 GiB; needs root
  go run ./tools/bench -c ./old/quoin               the working tree, etcd and a binary in one run
  go run ./tools/bench -a ./old/quoin -b quoin      a binary against the working tree
  go run ./tools/bench -a etcd -b etcd -quick       how much noise there is: all ratios should be near 1
  go run ./tools/bench -rows put-1000 -rounds 1 -cpuprofile prof
                                                    CPU profiles of the servers; then: go tool pprof -http=: prof/FILE

The load is a closed loop: each client sends its next request when the previous one was answered. In each round A runs
first, then B. A ratio is A/B, the median over the rounds of the ratios within one round; a value is the median over the
rounds. CPU is user and system time of the server process per 100,000 answered requests. The echo rows are an empty gRPC
server under the put load: the ceiling for this machine.

Request and watch rows use etcd's published Go client, which shares the CPUs with the server. Rows about idle watchers, outages,
disks and overload do not. The goals and targets of the request and watch rows ignore the client's CPU time, which brings ratios closer to 1.

The tool rows run etcd's benchmark tool against all members. After a fixed warmup, every server gets the same number of requests: as
many as A responds to in about -duration. tool-watch always sends 2000 puts. CPU is that of all members, and memory that of the largest.
Of txn-mixed, a percentile is the higher one of reads and writes. Of tool-watch, latencies are not those from a put to its event.

The Kubernetes workload is an open loop on three members, through etcd's client. For N nodes it sends N/10 guarded node lease updates
a second (0.5 KB) and creates N/200 pods a second, each written five times (10 KB) and deleted, with a leased event for each write.
Three watchers of each resource request progress every 100 ms. A trial has one paginated relist, a compaction every 90 s (one if it
is shorter), and one leader kill. Latency counts from the intended start. A trial holds if write p99 is under 100 ms and every event
arrives within 1 s, outside the failover. That lasts until the killed member has caught up and the backlog has cleared, for which it
gets at most 10 s more. A lost or reordered event is an error. kube-max runs once, and finds the limit to within 10%. CPU cores, disk
writes and profiles cover the time before the kill. Each figure is that of the member with the highest one.

In the rows about outages some clients put to all members of a cluster, a few hundred times a second each. Each waits for an
answer for at most half a second, and goes on with the next member when it is not a good one. gap_ms is the longest time in
which no put at all was answered well.

The bad rows run once, and measure for 10 s from 5 s after the fault. A row fails unless its fault is in effect at both ends of that time.
etcd's client starts 100 puts and 100 linearizable gets a second, with a timeout of 3 s. It has 12 watches and 12 leases, each on its own
stream. A watch is silent if it lacks the last event. The bad-kube rows send 20 creates and 20 lists a second to kube-apiserver.

The slow, json-slow and frozen rows run once. Each member has ext4 on a loop device, which also holds its server log, and each sync first
waits 2 ms. In the slow rows, a client with one endpoint starts 50 puts and 50 linearizable gets a second for 20 s, each with a timeout
of 5 s, and watches the puts. Latency and watch lag count from the intended start, and include failed requests and missed events.
frozen-flood and frozen-flood-healthy send 15,000 puts (-ops) of 100 kB to the two other members; compare their rates and latencies.

Memory is that of the server process. rss is all resident memory, including mapped pages of the database, which the kernel can drop.
anon is heap and stacks only. A rise is the peak during an operation minus the level just before it.

The cost and large rows and kube-down run once, on a restored database of 15 kB values. read_db is what a follower reads from files
and sockets (rchar), as a multiple of the database. etcd reads its database through mmap, which does not count, so compare its CPU time.
sent_db is all that the peers write meanwhile (wchar), and so an upper bound of what they send.

The wear and disk rows run once. Their puts are an open loop, and latency counts from the intended start. wear-put measures for 5
times -duration, wear-leases for 8 times, and wear-idle and disk-reuse for twice that time.
The wear rows, disk-compact, disk-reuse and disk-uneven need little CPU, and run all servers at the same time.

The proxy rows run the gRPC proxy of A, then that of B, both in front of a member of A. CPU, memory and profiles are those of
the proxy process. A quoin that is given by its path needs quoin-proxy in the same folder.

The overload and sustained rows run once, each on new members in memory cgroups without swap. All clients use the leader. A polite
client sends 20 puts and 20 gets a second and renews a 5 s lease; p99 is that of its puts. A second one, "shared", uses a greedy
client's connection. Greedy clients repeat their request until the time is up, and what is then in flight is not counted. The
verdict is ok if no member was killed or exited, the term did not change, no client had an error or lost its lease, and at least
one greedy request finished, stalled or was refused.
  served    clients that received a complete response     finished  complete responses
  refused   requests that can never fit into memory       retried   requests rejected because of overload, and sent again
  stalled   unread streams and leaked connections         dropped   those that the server closed, and failed attempts to open one

Flags:
`
