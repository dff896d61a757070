"""stale_scan.py PORT FILE: fetches the slot map, waits until FILE exists, then scans all keys."""
import os
import sys
import time

from redis.cluster import ClusterNode, RedisCluster

client = RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", int(sys.argv[1]))])
print("connected", flush=True)
while not os.path.exists(sys.argv[2]):
    time.sleep(0.05)
keys = list(client.scan_iter(count=50))
print(f"{len(keys)} keys, {len(set(keys))} distinct")
