"""A proxy that makes a real Redis look like a provider's service, or like another release."""

import socketserver
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import IO, Any, Self

from harness.ports import HOST
from harness.redis_server import Redis
from harness.resp import read_reply

# Gets a command's arguments, and returns its encoded reply, or None to ask the Redis.
Answer = Callable[[list[bytes]], bytes | None]

UNKNOWN = b"-ERR unknown command\r\n"
DENIED = b"-NOPERM this user has no permissions to run the command\r\n"


def reply(value: Any) -> bytes:
    """Text becomes a simple string."""
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(reply, value))
    if isinstance(value, int):
        return b":%d\r\n" % value
    if isinstance(value, str):
        return f"+{value}\r\n".encode()
    return b"$%d\r\n%b\r\n" % (len(value), value)


def payload(body: bytes, version: int = 15) -> bytes:
    """A reply to DUMP, with the checksum 0 that stands for none."""
    return reply(body + bytes([version, 0]) + bytes(8))


def document(cbor: bytes) -> bytes:
    """The body of a payload of RedisJSON, in encoding version 4."""
    head = bytes.fromhex("07 81 45e25238df912c04 05 80")
    return head + len(cbor).to_bytes(4, "big") + cbor + b"\0"


def _read_encoded(stream: IO[bytes]) -> bytes:
    line = stream.readline()
    if line.startswith((b"*", b"%")):
        count = int(line[1:]) * (2 if line.startswith(b"%") else 1)
        return line + b"".join(_read_encoded(stream) for _ in range(count))
    if line.startswith((b"$", b"=")) and int(line[1:]) >= 0:
        return line + stream.read(int(line[1:]) + 2)
    return line


class Facade(socketserver.ThreadingTCPServer):
    """Serves until its `with` block ends. It refuses replicas, subscribers and CONFIG."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, redis: Redis) -> None:
        super().__init__((HOST, 0), _Client)
        self.redis = redis
        self.port = self.server_address[1]
        self.url = f"redis://{HOST}:{self.port}"
        self.answers: dict[str, Answer] = {}
        self.always(UNKNOWN, "PSYNC", "REPLCONF", "CONFIG", "PSUBSCRIBE")

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def always(self, encoded: bytes, *commands: str) -> None:
        self.answers |= {command: lambda _: encoded for command in commands}

    def disguise(self, key: bytes, kind: str, dump: bytes, size: int = 100) -> None:
        """Creates a key that has this type, reply to DUMP and MEMORY USAGE."""
        def override(command: str, encoded: bytes) -> None:
            earlier = self.answers.get(command, lambda _: None)
            self.answers[command] = lambda words: encoded if key in words else earlier(words)

        override("TYPE", reply(kind))
        override("DUMP", dump)
        override("MEMORY", reply(size))
        self.redis.call("SET", key, "")


class _Client(socketserver.StreamRequestHandler):
    server: Facade
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(OSError), self.server.redis.connect() as redis:
            while True:
                words = read_reply(self.rfile)
                answer = self.server.answers.get(words[0].decode().upper())
                encoded = answer(words[1:]) if answer else None
                if encoded is None:
                    redis.socket.sendall(reply(words))
                    encoded = _read_encoded(redis.stream)
                self.wfile.write(encoded)
