"""The job and the producer of every Python library. They use files in the working directory."""

import os
import time
from collections.abc import Callable
from pathlib import Path

QUEUE = os.environ["QUEUE"]
URL = os.environ["REDIS_URL"]
# Addresses, if the client is to ask Sentinel for its server.
SENTINELS = os.environ["SENTINELS"].split()
# Both a job's length and the pause between jobs, so that a fault finds a busy worker in a job.
SECONDS = 0.2
# A day.
TICKS_MAX = 432_000


def perform(job: str) -> None:
    time.sleep(SECONDS)
    with open("runs", "a") as runs:
        runs.write(f"{job}\n")


def produce(enqueue: Callable[[str], object]) -> None:
    """Enqueues one job in each phase, and a stream of them in the phase `busy`.

    A retry has a new name, so the producer itself causes no duplicates.
    """
    served = ""
    for tick in range(TICKS_MAX):
        phase = Path("phase").read_text()
        if phase == "busy" or phase != served:
            try:
                enqueue(f"{phase}-{tick}")
            except Exception as error:  # noqa: BLE001
                print(f"error {error!r}", flush=True)
            else:
                print(f"enqueued {phase}-{tick}", flush=True)
                served = phase
        time.sleep(SECONDS)
