"""The tests that a build with other libraries has to pass. Each returns a line for the report."""

import re
from collections.abc import Callable

from harness.checks import Failure

# Runs a command in the checkout, and returns its output or raises `Failure`.
Execute = Callable[[list[str]], str]

# Each starts three nodes and writes to them. The second also restarts a node, and adds a fourth.
BACKUP_TESTS = ["test_a_minority_may_be_down", "test_members_of_a_paused_plan_serve"]


def _summary(pattern: str, output: str) -> str:
    found = re.search(pattern, output)
    if not found:
        raise Failure(f"no test has run:\n{output[-8000:]}")
    return found[0]


def test_backups(execute: Execute, programs: str) -> str:
    output = execute(["tools/check-backups", "--binaries", programs, *BACKUP_TESTS])
    return "clusters and backups: " + _summary(r"Ran [1-9]\d* tests? .*", output)


def test_target(execute: Execute, programs: str, target: str) -> str:
    script = """
        NO_COLOR=1 "$1/martletPackageTests.xctest" --testing-library swift-testing \
            --filter "^$2[.]" 2>&1 | grep -av -e '^◇' -e '^✔ Suite' -e '^✔ Test "'
    """
    output = execute(["bash", "-o", "pipefail", "-c", script, "bash", programs, target])
    return f"{target}: " + _summary(r"Test run with [1-9]\d* .*", output)
