"""The application of `celery worker`. As a program it is the producer."""

import os

import celery  # type: ignore[import]

from . import jobs

sentinels = ";".join(f"sentinel://{address}" for address in jobs.SENTINELS)
app = celery.Celery("jobs", broker=sentinels or jobs.URL)
app.conf.task_default_queue = jobs.QUEUE
if sentinels:
    app.conf.broker_transport_options = {"master_name": "mymaster"}
if seconds := os.environ.get("VISIBILITY_SECONDS"):
    app.conf.broker_transport_options |= {"visibility_timeout": int(seconds)}
task = app.task(name="perform")(jobs.perform)

if __name__ == "__main__":
    jobs.produce(task.delay)
