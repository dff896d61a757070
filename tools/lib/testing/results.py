"""Reads what a job has printed: how many tests have passed and failed, and why."""

import re
from dataclasses import dataclass

# Of each failed test, and of each log that a failed scenario has printed.
LINES_EACH_MAX = 20

SWIFT_TOTAL = re.compile(r"^[✔✘━] Test run with (\d+) tests?", re.MULTILINE)
SWIFT_FAILED = re.compile(r"^✘ Test (?!run with |case ).* failed after ", re.MULTILINE)
SWIFT_SKIPPED = re.compile(r"^➜ Test .* skipped", re.MULTILINE)
UNITTEST_TOTAL = re.compile(r"^Ran (\d+) tests? in ", re.MULTILINE)
UNITTEST_FAILED = re.compile(r"^(?:FAIL|ERROR): (\S+ \(\S+\))", re.MULTILINE)
UNITTEST_SKIPPED = re.compile(r"^(?:OK|FAILED) \(.*skipped=(\d+)", re.MULTILINE)


@dataclass(frozen=True)
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __add__(self, other: "Counts") -> "Counts":
        return Counts(
            self.passed + other.passed, self.failed + other.failed, self.skipped + other.skipped
        )

    def __str__(self) -> str:
        skipped = f", {self.skipped} skipped" if self.skipped else ""
        return f"{self.passed} passed, {self.failed} failed{skipped}"


def count(log: str, status: int) -> Counts:
    """A command that reports no number is one test. One that has run no test has failed."""
    totals = SWIFT_TOTAL.findall(log) + UNITTEST_TOTAL.findall(log)
    # Swift Testing prints no total if it crashes.
    total = sum(map(int, totals)) if totals or "Test run started" in log else 1
    skipped = len(SWIFT_SKIPPED.findall(log)) + sum(map(int, UNITTEST_SKIPPED.findall(log)))
    failed = len(SWIFT_FAILED.findall(log)) + len(set(UNITTEST_FAILED.findall(log)))
    if status != 0 or total == 0:
        failed = max(failed, 1)
    return Counts(max(total - failed - skipped, 0), failed, skipped)


def causes(log: str) -> list[str]:
    """The lines that say why a job has failed."""
    if SWIFT_TOTAL.findall(log) == ["0"]:
        return ["No test matches the selection."]
    # A backtrace ends with registers and libraries, so show how it begins.
    if crash := re.search(r"^.*Fatal error|^Thread .* crashed", log, re.MULTILINE):
        return log[crash.start():].splitlines()[:LINES_EACH_MAX]
    lines: list[str] = []
    for part in re.split(r"^(?=[✘◇✔➜⚠] |--- .*, log\.\d+$)", log, flags=re.MULTILINE):
        head, *rest = part.splitlines() or [""]
        if head.startswith("✘ Test") and "recorded an issue" in head:
            lines += [head, *rest[:LINES_EACH_MAX]]
        elif head.startswith("--- "):
            lines += [head, *rest[-LINES_EACH_MAX:]]
    return lines or log.splitlines()[-2 * LINES_EACH_MAX:]
