import sys

import celery
import harness

app = celery.Celery("jobs", broker=harness.url(), backend=harness.url())
record = app.task(name="record")(harness.record)


@app.task(name="total")
def total(numbers):
    return sum(numbers)


if len(sys.argv) == 1:
    app.worker_main(["--quiet", "worker", "--pool=solo", "--without-mingle", "--loglevel=ERROR"])
else:
    with harness.workers(sys.executable, "-B", __file__):
        half = harness.COUNT // 2
        results = [record.delay(number) for number in range(half)]
        assert [each.get(timeout=90) for each in results] == [2 * n for n in range(half)]
        rest = range(half, harness.COUNT)
        chord = celery.chord(record.s(number) for number in rest)(total.s())
        assert chord.get(timeout=90) == 2 * sum(rest)
