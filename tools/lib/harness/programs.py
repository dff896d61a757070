"""Building programs, and running them in the foreground or in the background."""

import os
import shutil
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from .checks import Failure
from .waiting import TIMEOUT_SECONDS, wait_for

REPOSITORY = Path(__file__).resolve().parents[3]


def build(*products: str, profile: str = "run") -> Path:
    """Builds with tools/build, and returns the folder of the programs."""
    line = [str(REPOSITORY / "tools/build"), "--profile", profile, *products]
    result = subprocess.run(line, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"tools/build exited with {result.returncode}")
    return Path(result.stdout.strip())


def environment(variables: Mapping[str, str] | None = None) -> dict[str, str]:
    """The caller's environment without its passwords, settings and proxies, plus `variables`."""
    inherited = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("MARTLET_", "REDISCLI_")) and not name.lower().endswith("_proxy")
    }
    return inherited | dict(variables or {})


def run(
    *words: object, status: int = 0, cwd: Path | None = None,
    variables: Mapping[str, str] | None = None,
) -> str:  # fmt: skip
    """Runs a program to its end, checks its exit status and returns all that it printed."""
    line = [str(word) for word in words]
    result = subprocess.run(
        line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        cwd=cwd, env=environment(variables), timeout=TIMEOUT_SECONDS, check=False,
    )  # fmt: skip
    output = result.stdout.decode(errors="replace")
    if result.returncode != status:
        raise Failure(f"{' '.join(line)} exited with {result.returncode}:\n{output[-4000:]}")
    return output


def preloadable(source: Path, folder: Path) -> Path:
    """Compiles a C file into a library for LD_PRELOAD, in this folder."""
    library = folder / f"{source.stem}.so"
    run(shutil.which("cc") or "clang", "-shared", "-fPIC", "-O1", "-o", library, source)
    return library


class Process(subprocess.Popen[bytes]):
    """A program that runs in the folder of its log file. The end of its `with` block kills it."""

    def __init__(
        self, line: Sequence[object], log: Path, variables: Mapping[str, str] | None = None
    ) -> None:
        self.log = log
        with log.open("ab") as file:
            self._log_start = file.tell()
            super().__init__(
                [str(word) for word in line], stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                cwd=log.parent, env=environment(variables),
            )  # fmt: skip

    def __exit__(self, *_: object) -> None:
        self.kill()

    @property
    def output(self) -> str:
        """What it has printed, without what earlier processes wrote to the same file."""
        return self.log.read_bytes()[self._log_start :].decode(errors="replace")

    def kill(self) -> None:
        """Returns when it has exited."""
        super().kill()
        self.wait()

    def expect(self, what: str, condition: Callable[[], object]) -> Any:
        """Waits for a condition that needs this process, and fails at once if it exits."""

        def holds() -> object:
            if self.poll() is not None:
                raise Failure(f"exit status {self.returncode} before {what}:\n{self._tail()}")
            return condition()

        return wait_for(what, holds, details=self._tail)

    def expect_output(self, text: str) -> None:
        self.expect(f"the message {text!r}", lambda: text in self.output)

    def expect_exit(self, status: int) -> str:
        """Waits for it to exit with this status, and returns all that it printed."""
        if self._exit_status() != status:
            raise Failure(f"exit status {self.returncode} instead of {status}:\n{self._tail()}")
        return self.output

    def expect_failure(self) -> str:
        """Like `expect_exit`, for any status but 0."""
        if self._exit_status() == 0:
            raise Failure(f"exit status 0 instead of a failure:\n{self._tail()}")
        return self.output

    def _exit_status(self) -> int:
        wait_for("a process to exit", lambda: self.poll() is not None, details=self._tail)
        return self.wait()

    def _tail(self) -> str:
        return f"--- {self.log}\n{self.output[-2000:]}"
