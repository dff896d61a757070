"""Gives each measurement of the `types` section a new server, so that none inherits work."""

import contextlib
import shutil
from collections.abc import Callable, Iterator
from typing import Any

from .connection import FAILED, Connection, NotMeasured
from .servers import last_line

# The older parts of tools/bench have no type annotations.
Untyped = Any
last_logged: Untyped = last_line

# Enough for either server to cache the data of a measurement.
MEMORY_MEBIBYTES = 1024


def start_martlet(programs: Untyped) -> Untyped:
    return programs.start_martlet("Martlet", wal_sync=1000, memory=f"{MEMORY_MEBIBYTES}MiB")


@contextlib.contextmanager
def temporary(
    runner: Untyped, start: Callable[[Untyped], Untyped]
) -> Iterator[tuple[Untyped, Connection]]:
    """A server and a connection to it. Its data is removed at once: a run starts over a hundred."""
    system = start(runner.programs)
    [process] = system.processes
    try:
        with contextlib.closing(Connection(system.addresses[0])) as connection:
            yield system, connection
    except (NotMeasured, OSError) as error:
        if process.poll() is None:
            raise
        reason = f"the server ended with status {process.returncode}: {last_logged(process.log)}"
        raise NotMeasured(FAILED, reason) from error
    finally:
        runner.programs.stop(system)
        if not runner.settings.keeps:
            shutil.rmtree(process.log.parent / "data", ignore_errors=True)
