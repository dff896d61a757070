"""The settings of `rq worker`. As a program it is the producer."""

import rq  # type: ignore[import]
from rq.cli.helpers import get_redis_from_config  # type: ignore[import]

from . import jobs

QUEUES = [jobs.QUEUE]
if jobs.SENTINELS:
    SENTINEL = {"INSTANCES": [address.split(":") for address in jobs.SENTINELS]}
else:
    REDIS_URL = jobs.URL

if __name__ == "__main__":
    queue = rq.Queue(jobs.QUEUE, connection=get_redis_from_config(globals()))
    jobs.produce(lambda job: queue.enqueue(jobs.perform, job))
