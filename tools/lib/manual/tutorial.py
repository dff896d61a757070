"""Runs the tutorial's commands in one shell, in which they start and stop their own nodes."""

import contextlib
import os
import shlex
import signal
import subprocess
from pathlib import Path

from harness.checks import Failure
from harness.ports import reserve_port
from harness.programs import environment
from harness.waiting import wait_for

from manual.cluster import search_path
from manual.examples import PRELUDE, matches, replace_ports, steps
from manual.pages import Page

INFO = "console tutorial"
REPEAT = "# repeat until"
PORTS = [str(7379 + 10 * node + offset) for node in range(4) for offset in range(3)]
# For a busy machine with a small disk. The `exec` makes $! the node's process ID.
NODE = """
martlet() { exec martlet "$@" --shards=1 --disk-floor=0 --request-timeout-ms=20000; }
"""


def run(page: Page, binaries: Path, folder: Path) -> list[str]:
    blocks = [block for block in page.blocks() if block.info == INFO]
    if not blocks:
        return [f"{page.name}: no block is marked '{INFO}'"]
    ports = {port: str(reserve_port()) for port in PORTS}
    with contextlib.closing(Shell(binaries, folder)) as shell:
        shell.execute(replace_ports(PRELUDE, ports) + NODE)
        for block in blocks:
            try:
                for command, expected in steps(replace_ports(block.text, ports)):
                    shell.expect(command, expected)
            except Failure as error:
                return [f"{block.place}: {error}"]
    return []


class Shell:
    """A bash that keeps its variables and background jobs between commands."""

    def __init__(self, binaries: Path, folder: Path) -> None:
        self.output = folder / "output"
        self.status = folder / "status"
        self.process = subprocess.Popen(
            ["bash"],
            stdin=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            bufsize=0,
            env=environment(search_path(binaries) | {"TMPDIR": str(folder)}),
            cwd=folder,
            start_new_session=True,
        )

    def close(self) -> None:
        """Kills the shell and its nodes."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()

    def execute(self, command: str) -> tuple[int, str]:
        assert self.process.stdin is not None
        self.status.write_text("")
        output, status = shlex.quote(str(self.output)), shlex.quote(str(self.status))
        line = f"eval {shlex.quote(command)} </dev/null >{output} 2>&1; echo $? >{status}\n"
        self.process.stdin.write(line.encode())
        exit_status = int(wait_for(f"`{command}`", self.status.read_text))
        return exit_status, self.output.read_text("utf-8", errors="replace")

    def expect(self, command: str, expected: str) -> None:
        outcome = ""

        def succeeds() -> bool:
            nonlocal outcome
            status, output = self.execute(command)
            outcome = f"`{command}` exited with {status} and printed:\n{output}"
            return status == 0 and matches(expected, output)

        if REPEAT in command:
            wait_for("the expected output", succeeds, interval=0.2, details=lambda: outcome)
        elif not succeeds():
            raise Failure(outcome)
