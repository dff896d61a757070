"""`limits`: clients of all nodes together get exactly what a limit allows."""

import sys
from concurrent.futures import ThreadPoolExecutor
from itertools import repeat

import limits
from limits.strategies import FixedWindowRateLimiter, MovingWindowRateLimiter

LIMIT = limits.parse("50/hour")


def hit(strategy, port):
    limiter = strategy(storage := limits.storage.storage_from_string(f"redis://127.0.0.1:{port}"))
    assert storage.check()
    return sum(limiter.hit(LIMIT, strategy.__name__) for _ in range(30))


ports = 2 * sys.argv[1:]
for strategy in (FixedWindowRateLimiter, MovingWindowRateLimiter):
    with ThreadPoolExecutor(len(ports)) as pool:
        allowed = sum(pool.map(hit, repeat(strategy), ports))
    assert allowed == LIMIT.amount, (strategy, allowed)
