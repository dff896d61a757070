"""Flask-Caching with its back end for Redis: flask_cache.py PORT."""
import sys

from flask import Flask
from flask_caching import Cache

from checks import end, equal, true

app = Flask("test")
cache = Cache(app, config={
    "CACHE_TYPE": "RedisCache", "CACHE_REDIS_HOST": "127.0.0.1", "CACHE_REDIS_PORT": sys.argv[1]})
calls = []


@cache.memoize(timeout=60)
def double(number):
    calls.append(number)
    return 2 * number


@app.route("/")
@cache.cached(timeout=60)
def page():
    calls.append("page")
    return "text"


with app.app_context():
    true(cache.set("key", {"a": [1, None, "ü"]}), "set")
    equal(cache.get("key"), {"a": [1, None, "ü"]})
    equal(cache.get("absent"), None)
    equal(cache.add("key", 1), False)
    equal(cache.has("key"), True)
    equal(cache.set_many({"m:1": 1, "m:2": "two"}), ["m:1", "m:2"])
    equal(cache.get_many("m:1", "absent", "m:2"), [1, None, "two"])
    equal(cache.get_dict("m:1", "absent"), {"m:1": 1, "absent": None})
    equal(cache.delete("key"), True)
    equal(cache.delete_many("m:1", "m:2"), ["m:1", "m:2"])
    equal(cache.get_many("m:1", "m:2"), [None, None])

    equal([double(1), double(2), double(1)], [2, 4, 2])
    equal(calls, [1, 2], "calls of a function that is memoized")
    cache.delete_memoized(double, 1)
    equal([double(1), double(2)], [2, 4])
    equal(calls, [1, 2, 1], "calls after one was deleted")

    calls.clear()
    client = app.test_client()
    equal([client.get("/").text for _ in range(3)], ["text"] * 3)
    equal(calls, ["page"], "calls of a page that is cached")
    true(cache.clear(), "clear")
    equal(client.get("/").text, "text")
    equal(calls, ["page", "page"], "calls after the cache was cleared")
end()
