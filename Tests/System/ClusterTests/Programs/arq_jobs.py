import asyncio
import sys

import arq
import harness
from arq.connections import RedisSettings

settings = RedisSettings.from_dsn(harness.url())


async def record(_context, number):
    return harness.record(number)


async def produce():
    pool = await arq.create_pool(settings)
    jobs = [await pool.enqueue_job("record", number) for number in range(harness.COUNT)]
    while await pool.zcard(arq.constants.default_queue_name):
        await asyncio.sleep(0.05)
    results = [await job.result() for job in jobs]
    assert results == [2 * number for number in range(harness.COUNT)]


if len(sys.argv) == 1:
    arq.Worker([arq.func(record, name="record")], redis_settings=settings, poll_delay=0.05).run()
else:
    with harness.workers(sys.executable, "-B", __file__):
        asyncio.run(produce())
