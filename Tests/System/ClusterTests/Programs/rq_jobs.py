import sys

import harness
import redis
import rq

connection = redis.Redis.from_url(harness.url())
queue = rq.Queue(connection=connection)
if len(sys.argv) == 1:
    rq.SimpleWorker([queue], connection=connection).work(logging_level="WARNING")
else:
    with harness.workers(sys.executable, "-B", __file__):
        jobs = [queue.enqueue(harness.record, number) for number in range(harness.COUNT - 1)]
        jobs.append(queue.enqueue(harness.record, harness.COUNT - 1, depends_on=jobs[-1]))
        harness.wait_for(lambda: queue.finished_job_registry.count == len(jobs), "the results")
        assert [job.return_value() for job in jobs] == [2 * n for n in range(harness.COUNT)]
