"""Waiting for a condition."""

import http.client
import time
from collections.abc import Callable
from typing import Any

from .checks import Failure, ReplyError

# For any step that must succeed. Only a failure takes this long, even on a busy machine.
TIMEOUT_SECONDS = 120


class Timeout(Failure):
    """A condition has not become true in time."""


def wait_for(
    what: str,
    condition: Callable[[], object],
    seconds: float = TIMEOUT_SECONDS,
    *,
    interval: float | None = None,
    details: Callable[[], str] | None = None,
) -> Any:
    """Polls until the condition returns a true value, and returns that value.

    Connection errors and error replies count as false. Without an `interval`, polling slows down
    as the wait gets longer. `details` is added to the message of a `Timeout`.
    """
    started = time.monotonic()
    while True:
        problem = ""
        try:
            if result := condition():
                return result
        except (OSError, ReplyError, http.client.HTTPException) as error:
            problem = f": {error}"
        elapsed = time.monotonic() - started
        if elapsed > seconds:
            problem += f"\n{details()}" if details else ""
            raise Timeout(f"timed out after {seconds:g} s waiting for {what}{problem}")
        time.sleep(min(0.02 + elapsed / 8, 0.25) if interval is None else interval)
