"""APScheduler: jobs that one scheduler has stored are run by another, on another node."""

import datetime
import sys

import harness
from apscheduler.jobstores.redis import RedisJobStore
from apscheduler.schedulers.background import BackgroundScheduler

runs = []


def record(number):
    runs.append(number)


first, second = (
    BackgroundScheduler(jobstores={"default": RedisJobStore(port=int(port))}, timezone="UTC")
    for port in sys.argv[1:3])
first.start(paused=True)
now = datetime.datetime.now(datetime.UTC)
for number in range(40):
    first.add_job(record, "date", [number], run_date=now, misfire_grace_time=None)
second.start()
harness.wait_for(lambda: not first.get_jobs(), "the jobs")
second.shutdown()
assert sorted(runs) == list(range(40)), runs
