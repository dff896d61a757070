"""`limits`: clients of all nodes together get exactly what a limit allows."""

import sys
from concurrent.futures import ThreadPoolExecutor
from itertools import repeat

import limits
from limits.strategies import FixedWindowRateLimiter, MovingWindowRateLimiter

LIMIT = limits.parse("50/hour")


def hit(strategy, storage):
    return sum(strategy(storage).hit(LIMIT, strategy.__name__) for _ in range(30))


storages = [limits.storage.RedisStorage(f"redis://127.0.0.1:{port}") for port in 2 * sys.argv[1:]]
for strategy in (FixedWindowRateLimiter, MovingWindowRateLimiter):
    with ThreadPoolExecutor(len(storages)) as pool:
        allowed = sum(pool.map(hit, repeat(strategy), storages))
    assert allowed == LIMIT.amount, (strategy, allowed)
