"""Uses a server of the v2 API as Patroni does with the setting "etcd:". Argument: its port."""
import sys

from patroni.dcs import get_dcs


def member(name):
    return get_dcs({
        "scope": "main", "name": name, "namespace": "service", "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
        "etcd": {"hosts": ["127.0.0.1:" + sys.argv[1]]},
    })


one, two = member("one"), member("two")
assert one.get_cluster().is_unlocked()
assert one.initialize(create_new=True, sysid="7") and not two.initialize(create_new=True, sysid="8")
for m in one, two:
    assert m.touch_member({"conn_url": "postgres://127.0.0.1/", "state": "running"})
assert one.attempt_to_acquire_leader() and not two.attempt_to_acquire_leader()
assert one.update_leader(100) and two.update_leader(100) is False

cluster = two.get_cluster()
assert cluster.leader.name == "one" and cluster.last_lsn == 100 and len(cluster.members) == 2
assert one.set_config_value("{}") and one.get_cluster().config

index = two.get_cluster().leader.index
assert one.delete_leader(101)
two._client.set_read_timeout(10)
assert two.watch(index, 10)  # it ends since the leader has
assert two.attempt_to_acquire_leader()
assert two.delete_cluster() and two.get_cluster().is_unlocked()
print("done")
