"""What `single` and `cluster` include: the floor, and other stores where they are installed."""

import contextlib
import os
import shutil
from typing import Any

from . import floor, kvrocks, servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

# Martlet's default `memory`.
CACHE_MEBIBYTES = 256


def find_kvrocks() -> str | None:
    with contextlib.suppress(serving.StartError):
        return kvrocks.find()
    return None


def find_valkey() -> str | None:
    """None unless it is on PATH, or $VALKEY names it."""
    program = shutil.which(os.environ.get("VALKEY") or "valkey-server")
    return program and os.path.abspath(program)


def start_valkey(programs: Untyped) -> Untyped:
    """Its settings are those of Redis."""
    if not (program := find_valkey()):
        return None
    system = programs.start_redis(program=program)
    system.name = "Valkey"
    return system


def single(programs: Untyped) -> list[Untyped]:
    program = find_kvrocks()
    found = [start_valkey(programs), program and kvrocks.start(programs, program, CACHE_MEBIBYTES)]
    return [system for system in found if system] + [floor.start(programs, 1)]


def replicated(programs: Untyped) -> list[Untyped]:
    program = find_kvrocks()
    found = [kvrocks.start_replicated(programs, program, CACHE_MEBIBYTES)] if program else []
    return [*found, floor.start(programs, 3)]
