"""Part of the `programs` section: how many empty jobs Sidekiq enqueues and runs per second."""

import contextlib
import os
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any

from .connection import TOO_SLOW, NotMeasured
from .transactions import connect

# The older parts of tools/bench have no type annotations.
Untyped = Any

JOB = str(Path(__file__).with_name("sidekiq_job.rb"))
COUNT = 20_000
THREADS = 10
SECONDS_MAX = 120


def rates(system: Untyped) -> tuple[float, float]:
    """Jobs enqueued and jobs run per second, without the time that Ruby takes to start."""
    env = {**os.environ, "REDIS_URL": "redis://{}:{}".format(*system.addresses[0])}
    enqueue_seconds = subprocess.check_output(
        ["ruby", "-W0", "-r", JOB, "-e", f"puts enqueue({COUNT}, {THREADS})"], env=env,
        timeout=SECONDS_MAX)
    with contextlib.ExitStack() as stack:
        connection = connect(stack, system, 0)
        worker = stack.enter_context(subprocess.Popen(
            ["sidekiq", "--require", JOB, "--concurrency", str(THREADS)], env=env,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        stack.callback(worker.kill)
        began = launched = time.monotonic()
        while left := connection.pipeline([["LLEN", "queue:default"]])[0]:
            if left == COUNT:
                began = time.monotonic()
            if time.monotonic() > launched + SECONDS_MAX:
                raise NotMeasured(TOO_SLOW, f"Sidekiq has left {left:,} jobs")
            time.sleep(0.02)
        run_seconds = time.monotonic() - began
    return COUNT / float(enqueue_seconds), COUNT / run_seconds


def measure(systems: list[Untyped], report: Untyped) -> None:
    if not shutil.which("sidekiq"):
        report.paragraph("Sidekiq is not measured: install Debian's ruby-sidekiq.")
        return
    report.paragraph(f"Sidekiq with {THREADS} threads and {COUNT:,} empty jobs, per second:")
    report.table(
        ["", "enqueued", "run"],
        [[system.name, *(f"{rate:,.0f}" for rate in rates(system))] for system in systems])
