"""Celery and redis-py, configured for Sentinel, continue after `kill -9` of their node."""

import os
import signal
import subprocess
import sys
import time

import celery
import harness
import redis
from redis.sentinel import Sentinel

# The failover must not wait for the timeout of a socket.
SECONDS_MAX = 20
PORTS = sys.argv[1:] or os.environ["PORTS"].split()
sentinel = Sentinel([("127.0.0.1", int(port)) for port in PORTS], socket_timeout=SECONDS_MAX)
store = sentinel.master_for("mymaster")
app = celery.Celery("jobs", broker=";".join(f"sentinel://127.0.0.1:{port}" for port in PORTS))
app.conf.broker_transport_options = {"master_name": "mymaster"}


@app.task(name="mark")
def mark(key):
    harness.wait_for(lambda: is_set(key), "a write")


def is_set(key):
    try:
        return store.set(key, 1)
    except redis.ConnectionError:
        return False


def run_job(key):
    mark.delay(key)
    harness.wait_for(lambda: store.get(key), f"the job {key}")


def fail_over():
    run_job("before")
    _, port = sentinel.discover_master("mymaster")
    events = redis.Redis(port=next(p for p in map(int, PORTS) if p != port)).pubsub()
    events.subscribe("+switch-master")
    assert events.get_message(timeout=20)["type"] == "subscribe"
    os.kill(store.info()["process_id"], signal.SIGKILL)
    start = time.monotonic()
    mark("direct")
    print(f"redis-py continued after {time.monotonic() - start:.2f} s")
    run_job("after")
    seconds = time.monotonic() - start
    print(f"Celery continued after {seconds:.2f} s")
    assert seconds < SECONDS_MAX
    _, new = sentinel.discover_master("mymaster")
    expected = f"mymaster 127.0.0.1 {port} 127.0.0.1 {new}".encode()
    harness.wait_for(lambda: (events.get_message() or {}).get("data") == expected, "the event")


if len(sys.argv) == 1:
    app.worker_main(["--quiet", "worker", "--pool=solo", "--without-mingle", "--loglevel=ERROR"])
else:
    environment = {**os.environ, "PORTS": " ".join(PORTS)}
    with subprocess.Popen([sys.executable, "-B", __file__], env=environment) as worker:
        try:
            fail_over()
        finally:
            worker.kill()
