"""The common clock of nodes that run with slow_clock.c."""

import struct
import time
from pathlib import Path

from harness.programs import preloadable

COUNT = struct.Struct("=q")
PACE = struct.Struct("=3q")
PACES_MAX = 10_000
# A change is announced ahead, so that no node sees its clock go back.
LEAD_NS = 50_000_000


class SlowClock:
    """Acts on the processes that have its environment `variables`."""

    def __init__(self, folder: Path) -> None:
        library = preloadable(Path(__file__).with_name("slow_clock.c"), folder)
        self._schedule = folder / "clock"
        self.variables = {"LD_PRELOAD": str(library), "SLOW_CLOCK": str(self._schedule)}
        self._count, self._pace = 1, (0, 0, 1)
        self._schedule.write_bytes(
            COUNT.pack(self._count) + PACE.pack(*self._pace) + bytes(PACES_MAX * PACE.size))

    def seconds(self) -> float:
        """The time that the nodes see."""
        return self._shown(time.monotonic_ns()) / 1e9

    def slow_down(self, factor: int) -> None:
        """Sets the real seconds that one of the nodes' takes."""
        since = time.monotonic_ns() + LEAD_NS
        self._pace = (since, self._shown(since), factor)
        with self._schedule.open("r+b", buffering=0) as file:
            file.seek(COUNT.size + self._count * PACE.size)
            file.write(PACE.pack(*self._pace))
            self._count += 1
            file.seek(0)
            file.write(COUNT.pack(self._count))
        time.sleep(LEAD_NS / 1e9)

    def _shown(self, real: int) -> int:
        since, shown, factor = self._pace
        return shown + (real - since) // factor
