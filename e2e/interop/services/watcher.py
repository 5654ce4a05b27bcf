"""Watches a prefix with Debian's python3-etcd3gw. It runs forever and checks nothing.

After the connection breaks, etcd3gw neither watches again nor ends the iterator.

    quoin-lab exec --for 3m -- /usr/bin/python3 watcher.py
"""

import os
import urllib.parse

from etcd3gw.client import Etcd3Client


def connect():
    """Connects to the first member, because etcd3gw accepts only one."""
    url = urllib.parse.urlsplit(os.environ["ETCD_ENDPOINTS"].split(",")[0])
    client = Etcd3Client(host=url.hostname, port=url.port, protocol=url.scheme, api_path="/v3/")
    username, password = os.environ.get("ETCD_USERNAME"), os.environ.get("ETCD_PASSWORD")
    if username and password:  # etcd3gw has no option for credentials.
        response = client.post(client.get_url("/auth/authenticate"), json={"name": username, "password": password})
        client.session.headers["Authorization"] = response["token"]
    return client


def main():
    events, _ = connect().watch_prefix("services/")
    print("watching services/", flush=True)
    for event in events:
        print(event.get("type", "PUT"), event["kv"]["key"], flush=True)


if __name__ == "__main__":
    main()
