"""Runs the tutorial's commands in one shell, in which they start and stop their own nodes."""

import contextlib
import os
import shlex
import signal
import subprocess
import time
from pathlib import Path

from ports import reserve_port

from manual.cluster import TIMEOUT_SECONDS, ClusterError, environment, wait_until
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
            except ClusterError as error:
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
            env=environment(binaries) | {"TMPDIR": str(folder)},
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
        wait_until(f"`{command}`", self.status.read_text)
        return int(self.status.read_text()), self.output.read_text("utf-8", errors="replace")

    def expect(self, command: str, expected: str) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            status, output = self.execute(command)
            if status == 0 and matches(expected, output):
                return
            if REPEAT not in command or time.monotonic() > deadline:
                raise ClusterError(f"`{command}` exited with {status} and printed:\n{output}")
            time.sleep(0.2)
