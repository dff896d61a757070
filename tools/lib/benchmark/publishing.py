"""`tools/bench --manual`: runs the benchmarks of docs/performance.md, and writes their tables."""

import json
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from harness.checks import Failure
from harness.programs import REPOSITORY
from manual.pages import Page

from .excerpts import GOALS, Table
from .published import PARTS, REGION_PREFIX

PAGE = REPOSITORY / "docs/performance.md"
# The complete reports are kept here.
REPORTS = REPOSITORY / ".build/bench"


def report_path(name: str, index: int) -> Path:
    return REPORTS / f"{name}-{index + 1}.json"


def measure(name: str, options: Sequence[str]) -> None:
    for index, arguments in enumerate(PARTS[name].commands):
        path = report_path(name, index)
        files = ["--json", str(path), "--output", str(path.with_suffix(".md"))]
        command = ["tools/bench", *arguments.split(), *options, *files]
        if subprocess.run(command, cwd=REPOSITORY, check=False).returncode != 0:
            raise Failure(f"`tools/bench {arguments}` has failed")


def tables_of(report: dict[str, Any]) -> list[Table]:
    goals = [[goal["what"], goal["measured"]] for goal in report["goals"]]
    return [*(Table(**table) for table in report["tables"]), Table("", GOALS, goals)]


def write(name: str) -> None:
    part = PARTS[name]
    reports = [
        json.loads(report_path(name, index).read_text()) for index in range(len(part.commands))]
    tables = [table for report in reports for table in tables_of(report)]
    machine = next(fact for fact in reports[0]["facts"] if fact.startswith("Machine"))
    method = ["```sh", f"# {machine}", *(f"tools/bench {each}" for each in part.commands), "```"]
    blocks = ["\n".join(method), *(each.render(tables) for each in part.excerpts)]
    # Rates count only the requests that succeed.
    for index in range(len(reports)):
        text = report_path(name, index).with_suffix(".md").read_text()
        blocks += re.findall(r"(?m)^\**Errors of .*$", text)
    page = Page(REPOSITORY, PAGE)
    page.write(page.filled({REGION_PREFIX + name: "\n\n".join(blocks)}))


def publish(names: Sequence[str], options: Sequence[str]) -> int:
    """Every run gets `options`. A part that fails keeps its tables. Returns the exit status."""
    REPORTS.mkdir(parents=True, exist_ok=True)
    status = 0
    for name in names or PARTS:
        try:
            measure(name, options)
            write(name)
        except Failure as failure:
            print(f"tools/bench: {name}: {failure}", file=sys.stderr, flush=True)
            status = 1
    return status
