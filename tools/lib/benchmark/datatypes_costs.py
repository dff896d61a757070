"""Measures the server CPU time of commands on one collection of one size."""

import random
import time
from collections.abc import Iterator
from typing import Any

from . import datatypes_nodes as nodes
from .connection import TOO_SLOW, Connection, NotMeasured
from .datatypes_kinds import LIST, Kind
from .datatypes_probes import KEY, PROBES, Probe, Step

# The older parts of tools/bench have no type annotations.
Untyped = Any

FILL_CHUNK = 1000
FILL_SECONDS_MAX = 300
QUICK_FILL_SECONDS_MAX = 60
# The requests before the collection is restored: 5 % of the smallest size.
BATCH = 50
# Linux adds a running thread's time to the clock only at a tick, or when the thread sleeps.
SLEEP_SECONDS = 0.0005
UNTIL_QUIET = ", until quiet"

# Seconds of CPU time per command, or why they are not known.
Cost = float | NotMeasured


def cpu_seconds(system: Untyped) -> float:
    """Reads the process's CPU clock. The proc file system counts in ticks, too coarse for a DEL."""
    time.sleep(SLEEP_SECONDS)
    [pid] = system.pids
    # The identifier that clock_getcpuclockid(3) returns on Linux.
    return time.clock_gettime(~pid << 3 | 2)


def fill(connection: Connection, kind: Kind, size: int, seconds_max: float) -> None:
    deadline = time.monotonic() + seconds_max
    for start in range(0, size, FILL_CHUNK):
        if time.monotonic() > deadline:
            raise NotMeasured(TOO_SLOW, f"{start:,} elements were loaded in {seconds_max} s")
        end = min(start + FILL_CHUNK, size)
        connection.expect(kind.add(KEY, range(start, end)), end if kind is LIST else end - start)
    connection.expect([kind.length_command, KEY], size)


def repeat(
    runner: Untyped, system: Untyped, connection: Connection, probe: Probe, size: int,
    seconds: float,
) -> float:
    """The mean cost of a command, with the work that it leaves for later."""
    numbers = random.Random(size)
    deadline = time.monotonic() + seconds
    count, restoring = 0, 0.0
    before = cpu_seconds(system)
    while count == 0 or time.monotonic() < deadline:
        steps: list[Step] = []
        while not steps or (len(steps) < BATCH and time.monotonic() < deadline):
            steps.append(Step.draw(size, count, len(steps), numbers))
            connection.expect(*probe.request(steps[-1]))
            count += 1
        if probe.restore:
            paused = cpu_seconds(system)
            connection.expect(*probe.restore(steps))
            restoring += cpu_seconds(system) - paused
    runner.settle(system)
    return (cpu_seconds(system) - before - restoring) / count


def delete(runner: Untyped, system: Untyped, connection: Connection) -> list[float]:
    """The cost of one DEL until its reply, and until the server is quiet."""
    before = cpu_seconds(system)
    connection.expect(["DEL", KEY], 1)
    replied = cpu_seconds(system)
    runner.settle(system)
    quiet = cpu_seconds(system)
    connection.expect(["EXISTS", KEY], 0)
    return [replied - before, quiet - before]


def names(kind: Kind) -> list[str]:
    """What is measured of a kind, in order."""
    deletes = [f"DEL {kind.name}", f"DEL {kind.name}{UNTIL_QUIET}"]
    return [probe.name for probe in PROBES[kind]] + deletes


def costs(runner: Untyped, kind: Kind, size: int, seconds: float) -> Iterator[Cost]:
    """One cost for each of `names`. After a command has failed, the rest get a new server."""
    fill_seconds = QUICK_FILL_SECONDS_MAX if runner.settings.quick else FILL_SECONDS_MAX
    pending = list(PROBES[kind])
    while True:
        is_probing = False
        try:
            with nodes.temporary(runner, nodes.start_martlet) as (system, connection):
                fill(connection, kind, size, fill_seconds)
                runner.settle(system)
                while pending:
                    is_probing = True
                    cost = repeat(runner, system, connection, pending[0], size, seconds)
                    connection.expect([kind.length_command, KEY], size)
                    is_probing = False
                    pending.pop(0)
                    yield cost
                yield from delete(runner, system, connection)
                return
        except NotMeasured as error:
            if not is_probing:
                yield from [error] * (len(pending) + 2)
                return
            pending.pop(0)
            yield error
