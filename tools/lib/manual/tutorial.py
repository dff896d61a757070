"""Runs the tutorial's commands in one shell, in which they start and stop their own nodes."""

import contextlib
import os
import shlex
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from manual.cluster import HOST, TIMEOUT_SECONDS, ClusterError, environment, wait_until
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
    with contextlib.ExitStack() as stack:
        ports = {port: stack.enter_context(reserved_port()) for port in PORTS}
        shell = stack.enter_context(contextlib.closing(Shell(binaries, folder)))
        shell.execute(replace_ports(PRELUDE, ports) + NODE)
        for block in blocks:
            try:
                for command, expected in steps(replace_ports(block.text, ports)):
                    shell.expect(command, expected)
            except ClusterError as error:
                return [f"{block.place}: {error}"]
    return []


@contextlib.contextmanager
def reserved_port() -> Iterator[str]:
    """A port that a node can listen on, and that the kernel assigns to nobody while it is down."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind((HOST, 0))
        yield str(holder.getsockname()[1])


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
