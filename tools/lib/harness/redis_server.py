"""Real Redis servers on loopback."""

from collections.abc import Mapping
from pathlib import Path
from typing import Self

from .ports import HOST, reserve_port
from .programs import Process
from .resp import Server, Word


class Redis(Server):
    """Runs until its `with` block ends. It saves nothing, and starts a replica's sync at once."""

    def __init__(
        self, folder: Path, *options: object, program: str = "redis-server",
        port: int | None = None, variables: Mapping[str, str] | None = None,
    ) -> None:  # fmt: skip
        super().__init__(port or reserve_port())
        self.url = f"redis://{self.address}"
        folder /= f"redis-{self.port}"
        folder.mkdir(exist_ok=True)
        line = [
            program, "--bind", HOST, "--port", self.port, "--save", "", "--repl-backlog-size",
            "64mb", "--repl-diskless-sync-delay", 0, *options,
        ]  # fmt: skip
        self.process = Process(line, folder / "log", variables)
        try:
            self.process.expect_output("Ready to accept")
        except BaseException:
            self.process.kill()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()

    def run(self, script: str) -> None:
        """Runs commands that are separated by semicolons or lines, on one connection."""
        with self.connect() as connection:
            for command in script.replace("\n", ";").split(";"):
                if command.strip():
                    connection.call(*command.split())

    def secretly(self, *words: Word) -> None:
        """Writes without replicating, which makes it differ from its replicas."""
        self.call("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call(unpack(ARGV))", 0, *words)

    def field(self, name: str) -> str:
        """A field of INFO, or "" if there is none."""
        return self.info().get(name, "")

    def setting(self, name: str) -> str:
        return str(self.call("CONFIG", "GET", name)[1].decode())
