"""redis-py's cluster client while members change: steady.py PORT..."""
import itertools
import sys
import time

from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError

client = None
for turn in itertools.count():
    try:
        client = client or RedisCluster(
            startup_nodes=[ClusterNode("127.0.0.1", int(port)) for port in sys.argv[1:]],
            socket_timeout=2, socket_connect_timeout=1)
        for key in (f"py:{index}" for index in range(30)):
            client.set(key, turn)
            assert client.get(key) == b"%d" % turn, key
        print("round", flush=True)
    except (RedisError, RedisClusterException) as error:
        print(error, file=sys.stderr, flush=True)
        client = None
    time.sleep(0.2)
