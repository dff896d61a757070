"""Redis servers and followers on loopback, and a comparison that does not use martlet-dump."""

import json
import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from ports import reserve_port
from releases.nodes import (
    HOST,
    WAIT_SECONDS_MAX,
    Connection,
    Failure,
    ReplyError,
    environment,
    wait_for,
)

Word = bytes | str | int
Process = subprocess.Popen[bytes]


def spawn(stack: ExitStack, line: Sequence[object], log: Path, **variables: str) -> Process:
    """Starts a program that is killed when the stack closes."""
    with log.open("ab") as output:
        process = subprocess.Popen(
            [str(word) for word in line], stdin=subprocess.DEVNULL, stdout=output, stderr=output,
            cwd=log.parent, env=environment() | variables)
    stack.callback(kill, process)
    return process


def kill(process: Process) -> None:
    process.kill()
    process.wait()


class Redis:
    def __init__(self, stack: ExitStack, folder: Path, program: str, *options: object) -> None:
        self.port = reserve_port()
        self.address = f"{HOST}:{self.port}"
        self.url = f"redis://{self.address}"
        folder /= f"redis-{self.port}"
        folder.mkdir()
        self.process = spawn(stack, [
            program, "--bind", HOST, "--port", self.port, "--save", "", "--repl-backlog-size",
            "64mb", "--repl-diskless-sync-delay", 0, *options], folder / "log")
        wait_for("Redis", lambda: self.call("PING"))

    def call(self, *words: Word) -> Any:
        with closing(Connection(self.port)) as connection:
            return connection.call(*words)

    def run(self, script: str) -> None:
        """Runs commands that are separated by semicolons or lines, on one connection."""
        with closing(Connection(self.port)) as connection:
            for command in script.replace("\n", ";").split(";"):
                if command.strip():
                    connection.call(*command.split())

    def secretly(self, *words: Word) -> None:
        """Writes without replicating, which makes the source differ from its followers."""
        self.call("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call(unpack(ARGV))", 0, *words)

    def info(self, name: str) -> str:
        lines = self.call("INFO", "everything").decode().splitlines()
        return str(dict(line.split(":", 1) for line in lines if ":" in line).get(name, ""))

    def setting(self, name: str) -> str:
        return str(self.call("CONFIG", "GET", name)[1].decode())


def call_cluster(port: int, *words: Word) -> Any:
    """Follows the redirections of a Redis Cluster."""
    is_asking = False
    for _ in range(10):
        with closing(Connection(port)) as connection:
            try:
                if is_asking:
                    connection.call("ASKING")
                return connection.call(*words)
            except ReplyError as error:
                if not str(error).startswith(("MOVED", "ASK")):
                    raise
                port, is_asking = int(str(error).rpartition(":")[2]), str(error).startswith("ASK")
    raise ReplyError("TRYAGAIN too many redirections")


class Follower:
    """One run of `martlet-dump follow --json`."""

    def __init__(self, stack: ExitStack, line: Sequence[object], log: Path) -> None:
        self.log = log
        self.process = spawn(stack, [*line, "--json"], log)

    @property
    def output(self) -> str:
        return self.log.read_text(errors="replace")

    @property
    def reports(self) -> list[dict[str, Any]]:
        lines = self.output.split("\n")[:-1]
        return [json.loads(line) for line in lines if line.startswith('{"source"')]

    @property
    def is_lagging(self) -> bool:
        return any(each["lag_ms"] is None or each["lag_ms"] > 1000 for each in self.reports[-3:])

    def wait_for(self, what: str, condition: Any) -> None:
        def holds() -> bool:
            if self.process.poll() is not None:
                raise Failure(f"the follower has exited: {self.output[-2000:]}")
            return bool(condition())

        try:
            wait_for(what, holds)
        except Failure as error:
            raise Failure(f"{error}\n{self.output[-2000:]}") from None

    def wait_for_exit(self, status: int) -> str:
        if self.process.wait(WAIT_SECONDS_MAX) != status:
            raise Failure(f"the follower exited with {self.process.returncode}: {self.output}")
        return self.output


def keys(connection: Connection) -> Iterator[bytes]:
    cursor = b"0"
    while True:
        cursor, page = connection.call("SCAN", cursor, "COUNT", 1000)
        yield from page
        if cursor == b"0":
            return


def value(connection: Connection, key: bytes) -> object:
    kind = connection.call("TYPE", key)
    if kind == b"string":
        text = connection.call("GET", key)
        return connection.call("PFCOUNT", key) if text.startswith(b"HYLL") else text
    if kind == b"list":
        return connection.call("LRANGE", key, 0, -1)
    if kind == b"set":
        return set(connection.call("SMEMBERS", key))
    if kind == b"stream":
        groups = [group[1] for group in connection.call("XINFO", "GROUPS", key)]
        pending = {group: connection.call("XPENDING", key, group, "-", "+", 99) for group in groups}
        return connection.call("XRANGE", key, "-", "+"), {
            group: [entry[:2] for entry in entries] for group, entries in pending.items()}
    if kind == b"zset":
        items = connection.call("ZRANGE", key, 0, -1, "WITHSCORES")
        return dict(zip(items[::2], map(float, items[1::2])))
    items = connection.call("HGETALL", key)
    return dict(zip(items[::2], items[1::2]))


def contents(port: int, databases: Sequence[int] = (0,)) -> dict[tuple[int, bytes], object]:
    """Every key's value, and whether it has a TTL."""
    found: dict[tuple[int, bytes], object] = {}
    with closing(Connection(port)) as connection:
        for database in databases:
            connection.call("SELECT", database)
            for key in list(keys(connection)):
                found[database, key] = value(connection, key), connection.call("PTTL", key) > 0
    return found


def source_program(name: str) -> str:
    """A server that tools/check-follow --soak has installed, such as redis8."""
    return f"{os.environ['SOURCES']}/{name}/bin/{name.rstrip('0123456789.')}-server"
