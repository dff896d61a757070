"""redis-py's client-side cache on each node, with writes through every node."""

import os
import sys

# Debian's redis-py has no cache.
sys.path.insert(0, os.path.join(os.environ["PYTHONPATH"], "recent"))

import harness
import redis
from redis.cache import CacheConfig

ports = [int(port) for port in sys.argv[1:]]
writers = [redis.Redis(port=port) for port in ports]


def count_gets(node):
    return node.info("commandstats").get("cmdstat_get", {}).get("calls", 0)


def check(port, own):
    reader, key = redis.Redis(port=port, protocol=3, cache_config=CacheConfig()), f"key:{port}"

    def is_cached(value):
        before = count_gets(own)
        return all(reader.get(key) == value for _ in range(10)) and count_gets(own) == before

    def expect(value):
        harness.wait_for(lambda: is_cached(value), f"{value} in the cache of {port}")

    for value, writer in zip([b"a", b"b", b"c"], writers, strict=True):
        writer.set(key, value)
        expect(value)
    writers[0].pexpire(key, 200)
    harness.wait_for(lambda: reader.get(key) is None, "the expiry")


for port, own in zip(ports, writers, strict=True):
    check(port, own)
