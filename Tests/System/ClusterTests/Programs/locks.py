"""redis-py's Lock, wanted by two threads on each node."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

import redis

holders = []


def contend(port):
    client = redis.Redis(port=int(port))
    for _ in range(20):
        with client.lock("lock", timeout=60, sleep=0.005) as lock:
            holders.append(lock)
            time.sleep(0.001)
            assert lock.extend(1)
            assert holders == [lock], "two clients hold the lock"
            holders.pop()


ports = 2 * sys.argv[1:]
with ThreadPoolExecutor(len(ports)) as pool:
    list(pool.map(contend, ports))
