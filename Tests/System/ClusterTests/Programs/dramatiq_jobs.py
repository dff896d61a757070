import signal
import sys

import dramatiq
import harness
from dramatiq.brokers.redis import RedisBroker

# The default middleware would open a fixed port for metrics.
broker = RedisBroker(url=harness.url(), middleware=[])
dramatiq.set_broker(broker)


@dramatiq.actor
def record(number):
    harness.record(number)


if len(sys.argv) == 1:
    dramatiq.Worker(broker, worker_threads=4).start()
    signal.pause()
else:
    with harness.workers(sys.executable, "-B", __file__):
        for number in range(harness.COUNT):
            record.send_with_options(args=(number,), delay=100 if number % 10 == 0 else None)
        broker.join("default", timeout=90_000)
