"""Django's cache, by django-redis: django_cache.py PORT [PORT]... (the nodes of one cluster)."""
import sys
import time

from django.conf import settings
from django.core.cache import caches

from checks import end, equal, true


def cache_at(port):
    return {
        "BACKEND": "django_redis.cache.RedisCache",
        "LOCATION": f"redis://127.0.0.1:{port}/1",
    }


settings.configure(
    CACHES={"default": cache_at(sys.argv[1]), "other": cache_at(sys.argv[-1])})
a, b = caches["default"], caches["other"]

true(a.set("key", {"a": [1, None, "ü"]}), "set")
equal(b.get("key"), {"a": [1, None, "ü"]})
equal(b.get("absent", "default"), "default")
equal(a.add("key", 1), False)
equal(a.add("added", 1), True)
true("added" in b, "in")
equal(b.get_or_set("key", 2), {"a": [1, None, "ü"]})
equal(b.get_or_set("computed", lambda: 3), 3)
a.set_many({f"many:{index}": index for index in range(100)})
equal(b.get_many(["many:1", "many:99", "absent"]), {"many:1": 1, "many:99": 99})
equal(a.delete_many(["many:0", "many:1", "absent"]), 2)
equal(b.get_many(["many:0", "many:1"]), {})

# django-redis counts with a script.
true(a.set("count", 1), "set")
equal(b.incr("count"), 2)
equal(a.incr("count", 10), 12)
equal(b.decr("count", 2), 10)

# Deadlines.
true(a.set("short", 1, timeout=60), "set with a timeout")
true(0 < b.ttl("short") <= 60, "ttl")
equal(a.touch("short", 1000), True)
true(60 < b.ttl("short") <= 1000, "ttl of a key that was touched")
equal(a.touch("absent", 10), False)
equal(b.persist("short"), True)
equal(a.ttl("short"), None)
true(a.set("gone", 1, timeout=0.05), "set with a short timeout")
deadline = time.time() + 10
while "gone" in b and time.time() < deadline:
    pass
equal(b.get("gone"), None)

equal(a.delete("key"), True)
equal(a.delete("key"), False)
equal(sorted(b.keys("many:1?")), [f"many:{index}" for index in range(10, 20)])
equal(a.delete_pattern("many:*"), 98)
equal(list(b.iter_keys("many:*")), [])
end()
