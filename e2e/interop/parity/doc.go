// Package parity checks that whatever works with etcd works with quoin.
//
// A case is a number, which selects an operation, a client, a network path, security, load and settings. It runs on a new etcd member and
// on a new quoin member, and fails if only etcd succeeds. The suite also fails if etcd fails many cases, or all with some value of an axis.
//
//	GOWORK=off go test ./parity                                                    # the cases that CI runs
//	PARITY_SEED=5000 PARITY_CASES=1000 GOWORK=off go test -timeout 1h ./parity     # cases 5000 to 5999
//	PARITY_CASE=5123 GOWORK=off go test -v ./parity                                # one case
//
// Package faults compares clusters of three members during faults.
//
// A case is skipped if it needs a Debian package that is missing: curl, haproxy, nginx, libnginx-mod-stream, python3-etcd3 or python3-etcd3gw.
//
// The capacity axis fills a member under a memory limit of 256 MiB or 1 GiB with connections, streams, watchers, leases or one list.
// quoin must serve as many as etcd, and must not be killed. It needs root, to create a cgroup. By default, one case runs.
//
//	PARITY_CAPACITY=all GOWORK=off go test -v -timeout 1h -run Capacity ./parity
package parity
