"""Expectations, and waiting for conditions."""

import time
from collections.abc import Callable

# Only a failure takes this long.
TIMEOUT_SECONDS = 60


class Failure(Exception):
    """Something is not as expected."""


def expect_equal(found: object, expected: object, what: str) -> None:
    if found != expected:
        raise Failure(f"{what}: expected {expected!r}, found {found!r}")


def wait_until(condition: Callable[[], object], describe: Callable[[], str]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out: {describe()}")
        time.sleep(0.1)
