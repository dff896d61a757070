"""The `places` section: what a command costs by where its keys are, beside another build."""

import itertools
import sys
import time
from collections.abc import Callable
from typing import Any

from harness.nodes import Node

from . import rounds, rounds_instructions, servers, transactions
from .connection import FAILED, Command, NotMeasured
from .rounds_operations import KEYS, Client, Operation
from .transactions import value

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

HERE, OTHER_LOOP, OTHER_NODE = "on this loop", "on another loop", "on another node"
FORWARDS = "martlet_forwards_total"
PROBES = 20
TAGS_MAX = 200
SPREAD_TRIPS_MAX = 4
THREAD_CHANGES_MAX = 2


def set_one(tag: str, index: int) -> list[Command]:
    return [["SET", f"{tag}string:{index}", value()]]


def limit(tag: str, index: int) -> list[Command]:
    return [["EVALSHA", transactions.LIMITER_SHA, 1, f"{tag}limit:{index}"]]


def set_ten(tag: str, index: int) -> list[Command]:
    keys = (f"{tag}string:{(index + 10 * step) % KEYS}" for step in range(10))
    return [["MSET", *itertools.chain(*((key, value()) for key in keys))]]


# By name: the commands for a hash tag and an index, and their round trips at a replica.
KINDS: dict[str, tuple[Callable[[str, int], list[Command]], int]] = {
    "SET": (set_one, 1), "script": (limit, 1), "MSET of 10": (set_ten, 2)}


def operation(kind: str, place: str, tag: str, round_trips: int) -> Operation:
    commands, fsyncs = KINDS[kind]
    label = f"{kind.split()[0]}-{place.split(maxsplit=1)[-1]}".lower().replace(" ", "-")
    return Operation(
        f"{kind}, {place}", label, lambda index: commands(tag, index), round_trips, fsyncs, 1)


class PlacedClient(Client):
    """Finds a hash tag for each place, as seen from its connection."""

    NODES = 5
    SHARDS = 2

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        tags = self._find_tags(node)
        self.operations = [
            operation(kind, place, tags[place], trips + (place == OTHER_NODE))
            for kind, (_, trips) in KINDS.items() for place in (HERE, OTHER_LOOP, OTHER_NODE)]
        self.operations.append(operation("MSET of 10", "spread", "", SPREAD_TRIPS_MAX))

    def _find_tags(self, node: Node) -> dict[str, str]:
        def counts() -> list[float]:
            return [node.metric(name) for name in (FORWARDS, rounds_instructions.THREAD_CHANGES)]

        tags: dict[str, str] = {}
        for tag in (f"{{{number}}}" for number in range(TAGS_MAX)):
            before = counts()
            for _ in range(PROBES):
                self.pipeline([["GET", tag]])
            is_forwarded, changes_threads = (
                new - old >= PROBES for new, old in zip(counts(), before, strict=True))
            if changes_threads:
                tags.setdefault(OTHER_NODE if is_forwarded else OTHER_LOOP, tag)
            elif not is_forwarded:
                tags.setdefault(HERE, tag)
            if len(tags) == 3:
                return tags
        raise NotMeasured(FAILED, f"{TAGS_MAX} hash tags are only {' or '.join(tags)}")

    def fill(self) -> None:
        self.pipeline([["SCRIPT", "LOAD", transactions.LIMITER]])
        for each in self.operations:
            self.run(each)

    def trim(self) -> None:
        """Nothing grows."""


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Costs by where the keys are")
    builds = rounds.builds_of(programs, runner.settings, "places")
    samples = 9 if runner.settings.quick else 30
    columns: dict[str, rounds.Figures] = {}
    try:
        for name in filter(runner.settings.rows.__contains__, ("trips", "fsyncs", "instructions")):
            began = time.monotonic()
            if name == "trips":
                columns["round trips"] = [
                    rounds.round_trips(each, samples, PlacedClient) for each in builds]
            elif name == "fsyncs":
                columns["fsyncs"] = [rounds.fsyncs(each, samples, PlacedClient) for each in builds]
            else:
                columns |= count([
                    rounds_instructions.measure(each, runner.settings.rounds, PlacedClient)
                    for each in builds])
            print(f"   {name}: {time.monotonic() - began:.0f} s", file=sys.stderr, flush=True)
    except NotMeasured as error:
        raise serving.StartError(str(error)) from error
    finally:
        write(columns, report)


def count(found: list[dict[str, rounds_instructions.Cost]]) -> dict[str, rounds.Figures]:
    def column(figure: Callable[[rounds_instructions.Cost], float]) -> rounds.Figures:
        return [{name: figure(cost) for name, cost in costs.items()} for costs in found]

    return {
        "messages": column(lambda cost: cost.plain_messages),
        "thread changes": column(lambda cost: cost.thread_changes),
        "thousand instructions": column(lambda cost: cost.instructions / 1000)}


def write(columns: dict[str, rounds.Figures], report: Untyped) -> None:
    if not columns:
        return
    for name, trips in columns.get("round trips", [{}])[0].items():
        kind, _, place = name.rpartition(", ")
        goal = SPREAD_TRIPS_MAX if place == "spread" else KINDS[kind][1] + (place == OTHER_NODE)
        report.goal(f"{name}: round trips", f"{trips:.1f}", f"≤ {goal}", round(trips) <= goal)
    for name, changes in columns.get("thread changes", [{}])[0].items():
        if name.endswith((OTHER_LOOP, OTHER_NODE)):
            report.goal(
                f"{name}: thread changes", f"{changes:.1f}", f"≤ {THREAD_CHANGES_MAX}",
                round(changes) <= THREAD_CHANGES_MAX)
    report.paragraph(
        f"{PlacedClient.NODES} nodes of {PlacedClient.SHARDS} shards, and one client that sends one"
        " operation at a time. The keys of an MSET share a slot unless they are spread. The methods"
        " are those of `rounds`, and the other build's figures are in parentheses.")
    report.table(["", *columns], [
        [name, *(rounds.beside([f"{each[name]:,.1f}" for each in found])
                 for found in columns.values())]
        for name in next(iter(columns.values()))[0]])
    report.record("places", columns)
