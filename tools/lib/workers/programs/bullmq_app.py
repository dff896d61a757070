"""BullMQ's producer, or with the argument `worker` its worker, for which it has no command."""

import asyncio
import sys
from typing import Any

import bullmq  # type: ignore[import]

from . import jobs


async def process(job: Any, _token: str) -> None:
    await asyncio.to_thread(jobs.perform, job.data)


async def work() -> None:
    options = {"connection": jobs.URL, "concurrency": 2, "autorun": False}
    worker = bullmq.Worker(jobs.QUEUE, process, options)
    worker.on("error", lambda error, *_: print(repr(error), flush=True))
    await worker.run()


if __name__ == "__main__":
    with asyncio.Runner() as runner:
        if sys.argv[1:] == ["worker"]:
            runner.run(work())
        else:
            queue = bullmq.Queue(jobs.QUEUE, {"connection": jobs.URL})
            jobs.produce(lambda job: runner.run(queue.add("perform", job)))
