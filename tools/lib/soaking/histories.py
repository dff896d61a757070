"""Recorded commands, and the checks of queues, counters, registers and accounts on them.

Each check returns its violations. It allows for every write of unknown outcome that it is given;
`Faults` decides whether such a write was permitted.
"""

import bisect
import collections
import itertools
import math
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

NOT_DONE = "not-done"
UNKNOWN = "unknown"
# In place of an error code: the connection was closed, or the client gave up waiting.
NO_REPLY = "no reply"
# docs/commands.md has the rule.
NOT_DONE_CODES = {
    "ERR", "NOAUTH", "WRONGPASS", "NOPERM", "NOPROTO", "BUSYKEY", "EXECABORT", "WRONGTYPE",
    "INVALIDOBJ", "NOGROUP", "BUSYGROUP", "NOSCRIPT", "UNBLOCKED",
}  # fmt: skip
POPS = ("RPOP", "BRPOP")


def outcome_of(error: str) -> str:
    if stated := re.findall(r"\[outcome=([^]]*)]", error):
        return str(stated[-1])
    return NOT_DONE if error.partition(" ")[0] in NOT_DONE_CODES else UNKNOWN


@dataclass(slots=True)
class Operation:
    node: str
    command: str
    key: str
    start: float
    end: float = math.inf
    # What a write stores, or the changes of a transfer by account.
    value: Any = None
    reply: Any = None
    # All three are empty after a success.
    code: str = ""
    outcome: str = ""
    error: str = ""

    @property
    def is_acknowledged(self) -> bool:
        return not self.code

    @property
    def is_in_doubt(self) -> bool:
        return self.outcome not in ("", NOT_DONE)

    def __str__(self) -> str:
        result = self.error or repr(self.reply)
        return f"{self.command} {self.key} through {self.node} at {self.start:.3f} s: {result}"


@dataclass
class Fault:
    """Lasts from just before a signal until the node serves again."""

    node: str
    is_orderly: bool
    start: float
    end: float = math.inf


@dataclass
class Faults:
    """In order of time. They do not overlap."""

    all: list[Fault] = field(default_factory=list)

    def hitting(self, operation: Operation) -> Fault | None:
        """The fault of the operation's own node while it ran."""
        first = bisect.bisect_left(self.all, operation.start, key=lambda fault: fault.end)
        for fault in self.all[first:]:
            if fault.start > operation.end:
                break
            if fault.node == operation.node:
                return fault
        return None

    def excuses(self, operation: Operation) -> bool:
        """Whether its outcome may be unknown.

        A node that stops in order answers what it has started, and then closes its connections.
        """
        fault = self.hitting(operation)
        return fault is not None and (not fault.is_orderly or operation.code == NO_REPLY)

    def losing_pops(self, history: Iterable[Operation]) -> list[tuple[float, float]]:
        """For each pop that may have taken a job for nobody, when it can have done so."""
        return [
            (pop.start, max(pop.end, fault.end))
            for pop in history
            if pop.command in POPS and pop.is_in_doubt
            and (fault := self.hitting(pop)) and not fault.is_orderly
        ]  # fmt: skip


class Maximum:
    """The highest of some timed numbers before a given time."""

    def __init__(self, points: Iterable[tuple[float, float]]) -> None:
        ordered = sorted(points)
        self._times = [time for time, _ in ordered]
        values = [-math.inf, *(value for _, value in ordered)]
        self._maxima: list[float] = list(itertools.accumulate(values, max))

    def before(self, time: float) -> float:
        return self._maxima[bisect.bisect_left(self._times, time)]


def _select(history: list[Operation], *commands: str) -> list[Operation]:
    return [each for each in history if each.command in commands]


def _acknowledged(history: list[Operation], *commands: str) -> list[Operation]:
    return [each for each in _select(history, *commands) if each.is_acknowledged]


def check_queue(
    history: list[Operation], remaining: list[bytes], faults: Faults
) -> Iterator[tuple[str, str]]:
    """Each acknowledged job is delivered or still queued, once, unless an excused pop took it."""
    pushes = {push.value: push for push in _select(history, "LPUSH")}
    pops = [pop for pop in _acknowledged(history, *POPS) if pop.reply is not None]
    found = collections.Counter([pop.reply for pop in pops] + remaining)
    for job, count in found.items():
        if job not in pushes or pushes[job].outcome == NOT_DONE:
            yield "jobs that were not pushed", repr(job)
        elif count > 1:
            yield "jobs delivered twice", f"{job!r}, from {pushes[job]}"

    # A job has left the queue once a younger one is delivered.
    deliveries = [(pushes[pop.reply].start, pop.end) for pop in pops if pop.reply in pushes]
    earliest = Maximum((-pushed, -delivered) for pushed, delivered in deliveries)
    missing = [push for push in _acknowledged(history, "LPUSH") if push.value not in found]
    takers = sorted(faults.losing_pops(history), key=lambda span: span[1])
    for push in sorted(missing, key=lambda push: push.end):
        gone = -earliest.before(-push.end)
        if taker := next((s for s in takers if s[0] <= gone and push.start <= s[1]), None):
            takers.remove(taker)
        else:
            yield "jobs lost", f"{push.value!r}, from {push}"


def check_counter(history: list[Operation], final: int) -> Iterator[tuple[str, str]]:
    increments = _acknowledged(history, "INCR")
    highest = Maximum((each.end, each.reply) for each in increments)
    seen: dict[int, Operation] = {}
    for each in increments:
        if (first := seen.setdefault(each.reply, each)) is not each:
            yield "INCR replies given twice", f"{first}, and {each}"
        elif each.reply < highest.before(each.start):
            yield "INCR replies that went back", str(each)
    most = len(increments) + sum(each.is_in_doubt for each in history)
    if not len(increments) <= final <= most:
        yield "wrong counters", f"{history[0].key} is {final}, not {len(increments)} to {most}"


def check_register(history: list[Operation]) -> Iterator[tuple[str, str]]:
    """No GET returns a value that was not written, or overwritten before it began."""
    writes = {each.value: each for each in _select(history, "SET") if each.outcome != NOT_DONE}
    latest_start = Maximum((each.end, each.start) for each in _acknowledged(history, "SET"))
    for read in _acknowledged(history, "GET"):
        if read.reply is None:
            written = -math.inf
        elif write := writes.get(read.reply):
            written = math.inf if write.is_in_doubt else write.end
        else:
            yield "values that were not written", str(read)
            continue
        if written < latest_start.before(read.start):
            yield "stale reads", str(read)


def check_accounts(history: list[Operation], final: dict[str, int]) -> Iterator[tuple[str, str]]:
    """Accounts begin at 0, so every total is 0."""
    for read in _acknowledged(history, "MGET"):
        if sum(int(balance or 0) for balance in read.reply) != 0:
            yield "wrong totals", str(read)
    if sum(final.values()) != 0:
        yield "wrong totals", f"at the end: {final}"
    least, most = dict.fromkeys(final, 0), dict.fromkeys(final, 0)
    for transfer in _select(history, "MULTI"):
        for account, change in transfer.value.items():
            if transfer.is_acknowledged or (transfer.is_in_doubt and change < 0):
                least[account] += change
            if transfer.is_acknowledged or (transfer.is_in_doubt and change > 0):
                most[account] += change
    for account, balance in final.items():
        if not least[account] <= balance <= most[account]:
            wanted = f"{least[account]} to {most[account]}"
            yield "wrong balances", f"{account} is {balance}, not {wanted}"
