"""Uses a server of the v2 API as programs do that were written for etcd 2. Argument: its port."""
import sys
import threading

import etcd

port = int(sys.argv[1])
client = etcd.Client(host="127.0.0.1", port=port, allow_reconnect=True)


def refused(kind, call, *args, **kwargs):
    try:
        call(*args, **kwargs)
    except kind:
        return
    raise AssertionError("%s was expected of %s" % (kind, args))


# Keys.
assert client.write("/nodes/n1", 1).value == "1"
assert client.read("/nodes/n1").value == "1"
assert "/nodes/n1" in client and "/nodes/n2" not in client
refused(etcd.EtcdKeyNotFound, client.read, "/nodes/n2")
client.write("/nodes/n1", "two", prevValue="1")
refused(etcd.EtcdCompareFailed, client.write, "/nodes/n1", "x", prevValue="1")
refused(etcd.EtcdAlreadyExist, client.write, "/nodes/n1", "x", prevExist=False)
node = client.read("/nodes/n1")
node.value = "three"
client.update(node)
refused(etcd.EtcdCompareFailed, client.write, "/nodes/n1", "x", prevIndex=node.createdIndex)

# Directories.
client.write("/dir", None, dir=True)
refused(etcd.EtcdNotFile, client.write, "/dir", "x")
client.write("/dir/a/b", "x")
refused(etcd.EtcdDirNotEmpty, client.delete, "/dir", dir=True)
assert sorted(n.key for n in client.read("/", recursive=True).leaves) == ["/dir/a/b", "/nodes/n1"]
client.delete("/dir", recursive=True)
assert [n.key for n in client.read("/").children] == ["/nodes"]

# TTL.
assert client.write("/ttl", "x", ttl=100).ttl == 100
assert client.refresh("/ttl", ttl=200).value == "x"

# Watches, from now and from the past.
seen = []
next_index = client.read("/ttl").etcd_index + 1
thread = threading.Thread(target=lambda: seen.append(client.watch("/watched", index=next_index, timeout=60)))
thread.start()
first = client.write("/nodes/other", "x").modifiedIndex
client.write("/watched", "news")
thread.join()
assert seen[0].value == "news" and seen[0].action == "set"
assert client.watch("/nodes", index=first, recursive=True).key == "/nodes/other"

# Locks.
lock, rival = etcd.Lock(client, "job"), etcd.Lock(client, "job")
assert lock.acquire(blocking=True, lock_ttl=60) and lock.is_acquired
assert not rival.acquire(blocking=False)
thread = threading.Thread(target=lock.release)
thread.start()
assert rival.acquire(blocking=True, lock_ttl=60)
thread.join()
rival.release()

# The cluster.
assert client.machines == ["http://127.0.0.1:%d" % port]
assert client.leader["name"] and client.version and client.stats["state"] == "StateLeader"
assert client.leader_stats["leader"] and client.store_stats["setsSuccess"] > 0
print("done")
