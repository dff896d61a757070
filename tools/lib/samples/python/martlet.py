"""Martlet's contexts and siblings over redis-py: all that it takes in any language.

    store = Siblings(redis.Redis(port=7379))
    store.update("best", lambda scores: max([42, *map(int, scores)]))

Contexts are bytes, so the client must not decode responses.
"""

from typing import NamedTuple


class Versioned(NamedTuple):
    """What a reader has seen of a key, and the values that nobody has replaced yet."""
    context: bytes
    values: list


class Siblings:
    """Quorums are keywords, such as r=1, w="ALL" or timeout=200 (ms)."""

    def __init__(self, client):
        self.client = client

    def get(self, key, **quorums):
        return Versioned(*self._call("DGET", key, **quorums))

    def put(self, key, value, context=b"", **quorums):
        """Replaces what `context` has seen; returns the context that has seen this, too."""
        return self._call("DPUT", key, context, value, **quorums)

    def delete(self, key, context, **quorums):
        """Deletes what `context` has seen. What came meanwhile stays."""
        return self._call("DDEL", key, context, **quorums)

    def update(self, key, merge):
        """Replaces all siblings by what `merge` makes of their list; None deletes them."""
        seen = self.get(key)
        value = merge(seen.values)
        if value is None:
            return Versioned(self.delete(key, seen.context), [])
        return Versioned(self.put(key, value, seen.context), [value])

    def _call(self, *words, **quorums):
        options = [word for pair in quorums.items() for word in pair]
        return self.client.execute_command(*words, *options)
