"""Uses a gRPC proxy as Patroni does with the setting "etcd3:". Arguments: its host:port, and optionally a user and a password."""
import sys
import time

from patroni.dcs import get_dcs

login = sys.argv[2:]


def member(name):
    settings = {"hosts": [sys.argv[1]]}
    if login:
        # Without use_proxies Patroni 3.0 lists the members before it logs in, which etcd 3.7 refuses as well.
        settings.update(username=login[0], password=login[1], use_proxies=True)
    return get_dcs({
        "scope": "main", "name": name, "namespace": "service", "ttl": 300, "loop_wait": 10, "retry_timeout": 60, "etcd3": settings,
    })


def sees(m, condition):
    """Waits for a state of the cluster. Patroni reads it from a cache that a watch feeds."""
    deadline = time.monotonic() + 60
    while not condition(m.get_cluster()):
        assert time.monotonic() < deadline, m.get_cluster()
        time.sleep(0.05)


one, two = member("one"), member("two")
assert login or one._client.machines == ["http://" + sys.argv[1]]  # Patroni follows the member list, and has to stay with the proxy
assert one.get_cluster().is_unlocked()
assert one.initialize(create_new=True, sysid="7") and not two.initialize(create_new=True, sysid="8")
for m in one, two:
    assert m.touch_member({"conn_url": "postgres://127.0.0.1/", "state": "running"})
assert one.attempt_to_acquire_leader() and not two.attempt_to_acquire_leader()
sees(one, lambda c: c.leader and c.leader.name == "one")
assert one.update_leader(100)
assert one.set_config_value("{}")
sees(two, lambda c: c.leader and c.leader.name == "one" and c.last_lsn == 100 and len(c.members) == 2 and c.config)

assert one.delete_leader(101)
sees(two, lambda c: c.is_unlocked())
assert two.attempt_to_acquire_leader()
sees(one, lambda c: c.leader and c.leader.name == "two")
assert two.delete_cluster()
sees(one, lambda c: c.is_unlocked() and not c.members)
print("done")
