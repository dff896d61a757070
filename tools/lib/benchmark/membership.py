"""Restarts servers and adds nodes to a cluster."""

import json
from collections.abc import Callable, Mapping
from typing import Any

from . import servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

WAIT_SECONDS_MAX = 3600


def ask(system: Untyped, path: str) -> Any:
    return json.loads(serving.ask_admin(system.admins[0], path))


def expect(system: Untyped, what: str, condition: Callable[[], object]) -> None:
    system.expect(what, condition, WAIT_SECONDS_MAX, interval=0.1)


def restart(programs: Untyped, system: Untyped, index: int = 0) -> None:
    """Stops a server of any kind, unless it has exited, and starts it with the same arguments."""
    old = system.processes[index]
    programs.stop(serving.System(system.name, [], [old]))
    system.processes[index] = programs.start(old.args, old.log.parent)
    expect(system, "the restart", lambda: serving.serves(system.addresses[index]))


def wait_balanced(system: Untyped) -> None:
    def is_balanced() -> bool:
        state = ask(system, "/v1/transfers")
        placed = sum(0 < node["vnodes"] == node["vnodes_wanted"] for node in state["nodes"])
        return not state["moving"] and placed == len(system.processes)

    expect(system, "rebalancing", is_balanced)


def join(programs: Untyped, system: Untyped, settings: Mapping[str, object]) -> None:
    """Adds a node, and returns when it has its share of the data."""
    first = system.processes[0].args
    address, _, process = programs.launch_martlet(first[first.index("--peer-listen") + 1], settings)
    system.addresses.append(address)
    system.processes.append(process)
    system.admins.append(process.admin)
    wait_balanced(system)
