"""prometheus-redis-exporter: exporter.py PORT KEYS, where it tells of a node with so many keys."""
import sys
import time
import urllib.request

from checks import end, equal

port, keys = sys.argv[1:]
expected = {
    "redis_up": "1",
    'redis_exporter_last_scrape_error{err=""}': "0",
    'redis_db_keys{db="db0"}': keys,
}


def metrics():
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
            lines = answer.read().decode().splitlines()
    except OSError:  # It does not listen yet.
        return {}
    return dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))


# What one replica holds may be a moment behind.
deadline = time.time() + 10
while True:
    told = metrics()
    found = {name: told.get(name) for name in expected}
    if found == expected or time.time() > deadline:
        break
equal(found, expected, "the metrics")
end()
