"""Increments a counter through etcd's JSON gateway.

Its bug, which lost-response finds: it assumes that a request that failed had no effect.

    quoin-lab exec --faults lost-response -- python3 counter.py [--fixed] [--seconds N]
"""

import argparse
import base64
import http.client
import json
import os
import sys
import time
import urllib.request

ENDPOINTS = os.environ["ETCD_ENDPOINTS"].split(",")
USERNAME, PASSWORD = os.environ.get("ETCD_USERNAME"), os.environ.get("ETCD_PASSWORD")
MAX_STALL_SECONDS = 90

headers = {}


def encode(value):
    return base64.b64encode(str(value).encode()).decode()


def post(path, **body):
    request = urllib.request.Request(f"{ENDPOINTS[0]}/v3/{path}", json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, timeout=2) as response:
        return json.load(response)


def call(method, **request):
    """Sends a request until a member responds."""
    deadline = time.monotonic() + MAX_STALL_SECONDS
    while time.monotonic() < deadline:
        try:
            if USERNAME and PASSWORD and not headers:
                headers["Authorization"] = post("auth/authenticate", name=USERNAME, password=PASSWORD)["token"]
            return post(f"kv/{method}", **request)
        except (OSError, http.client.HTTPException) as error:
            print(f"retrying {method}: {error}", flush=True)
            headers.clear()  # The token may have expired.
            ENDPOINTS.append(ENDPOINTS.pop(0))
            time.sleep(0.2)
    sys.exit(f"BUG: no progress for {MAX_STALL_SECONDS} s")


def get(key):
    """Returns a number and its revision, or zeros."""
    for kv in call("range", key=encode(key)).get("kvs", []):
        return int(base64.b64decode(kv["value"])), kv["mod_revision"]
    return 0, 0


def put_if_unchanged(key, revision, values):
    unchanged = {"key": encode(key), "target": "MOD", "mod_revision": revision}
    puts = [{"request_put": {"key": encode(k), "value": encode(v)}} for k, v in values.items()]
    return call("txn", compare=[unchanged], success=puts).get("succeeded", False)


def increment(request_id):
    while True:
        value, revision = get("counter")
        if put_if_unchanged("counter", revision, {"counter": value + 1}):
            return


def increment_once(request_id):
    done = f"done/{request_id}"
    while True:
        value, revision = get("counter")
        if put_if_unchanged("counter", revision, {"counter": value + 1, done: 1}) or get(done)[0]:
            return


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--fixed", action="store_true", help="run the corrected variant")
    parser.add_argument("--seconds", type=float, default=45, help="how long to run; inf runs a service")
    args = parser.parse_args()
    count, end = 0, time.monotonic() + args.seconds
    while time.monotonic() < end:
        count += 1
        (increment_once if args.fixed else increment)(count)
        value, _ = get("counter")
        if value != count:
            sys.exit(f"BUG: the counter is {value} after {count} increments")
        time.sleep(0.4)
    print(f"the counter is correct after {count} increments")


if __name__ == "__main__":
    main()
