"""Decides whether the use of a resource has levelled off during a run."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

GROWTH_MAX = 1.2


class Resource(NamedTuple):
    name: str
    # Reduces the samples of one third of the run to the figure that is compared.
    level: Callable[[Sequence[float]], float]

    def is_growing(self, thirds: Sequence[Sequence[float]]) -> bool:
        """The first third is left out, because caches and data sets fill up in it."""
        _, middle, last = map(self.level, thirds)
        return last > GROWTH_MAX * middle


def lower_quartile(samples: Sequence[float]) -> float:
    return sorted(samples)[len(samples) // 4]


MEMORY = Resource("peak memory in MiB", max)
# The WAL fills and is dropped about once a minute, so the peaks follow the write rate. What a node
# keeps shows in the troughs. The minimum would be the moment at which a node is wiped.
DISK = Resource("lower quartile of disk use in MiB", lower_quartile)
DESCRIPTORS = Resource("peak descriptors", max)
