"""A minimal client of the Redis protocol, RESP2."""

import socket
from typing import IO, Any, Self

from .checks import ReplyError
from .ports import HOST
from .waiting import TIMEOUT_SECONDS

Word = bytes | str | int


def encode(*words: Word) -> bytes:
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join([b"$%d\r\n%b\r\n" % (len(p), p) for p in parts])


def read_reply(stream: IO[bytes], as_text: bool = False) -> Any:
    """Strings are bytes unless `as_text` is set. An error reply raises `ReplyError`."""
    line = stream.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError("the connection was closed")
    kind, value = line[:1], line[1:-2]
    if kind == b"-":
        raise ReplyError(value.decode(errors="replace"))
    if kind == b":":
        return int(value)
    if kind in b"$*" and int(value) < 0:
        return None
    if kind == b"*":
        return [read_reply(stream, as_text) for _ in range(int(value))]
    if kind == b"$":
        value = stream.read(int(value) + 2)[:-2]
    elif kind != b"+":
        raise ConnectionError(f"not a RESP2 reply: {line[:80]!r}")
    return value.decode(errors="replace") if as_text else value


class Connection:
    def __init__(
        self, address: tuple[str, int], timeout: float = TIMEOUT_SECONDS, as_text: bool = False
    ) -> None:
        self.socket = socket.create_connection(address, timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = self.socket.makefile("rb")
        self._as_text = as_text

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def read(self) -> Any:
        return read_reply(self.stream, self._as_text)

    def call(self, *words: Word) -> Any:
        self.socket.sendall(encode(*words))
        return self.read()


class Server:
    """A node or a Redis server on loopback, as its clients see it."""

    def __init__(self, port: int, password: str | None = None) -> None:
        self.port = port
        self.address = f"{HOST}:{port}"
        self.password = password

    def connect(self) -> Connection:
        connection = Connection((HOST, self.port))
        if self.password:
            connection.call("AUTH", self.password)
        return connection

    def call(self, *words: Word) -> Any:
        """Runs one command on a new connection."""
        with self.connect() as connection:
            return connection.call(*words)

    def info(self) -> dict[str, str]:
        lines = self.call("INFO", "everything").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)
