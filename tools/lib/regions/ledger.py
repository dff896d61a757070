"""A client that writes new keys, and remembers which were acknowledged."""

import threading
import time
from typing import Self

from harness.checks import ReplyError
from harness.nodes import Node
from harness.resp import Connection


class Ledger(threading.Thread):
    """Writes during its `with` block. A failed write is counted, and not repeated."""

    def __init__(self, node: Node, prefix: str, interval: float) -> None:
        super().__init__(daemon=True)
        self.acknowledged: list[str] = []
        self.failures: list[str] = []
        self._node = node
        self._prefix = prefix
        self._interval = interval
        self._is_ending = threading.Event()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_ending.set()
        self.join()

    def run(self) -> None:
        try:
            with self._node.connect() as connection:
                while not self._is_ending.is_set():
                    self._write(connection)
                    time.sleep(self._interval)
        except OSError as error:
            self.failures.append(str(error))

    def _write(self, connection: Connection) -> None:
        key = f"{self._prefix}{len(self.acknowledged) + len(self.failures)}"
        try:
            connection.call("SET", key, key)
            self.acknowledged.append(key)
        except ReplyError as error:
            self.failures.append(str(error))

    def missing_at(self, node: Node) -> list[str]:
        with node.connect() as connection:
            return [key for key in self.acknowledged if connection.call("GET", key) != key.encode()]
