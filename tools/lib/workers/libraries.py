"""A worker and a producer of each library, and what became of their jobs."""

import contextlib
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from harness.programs import REPOSITORY, Process

DEBIAN = ["/usr/bin/python3", "-m"]
CELERY_APP, RQ_APP = "workers.programs.celery_app", "workers.programs.rq_app"
BULLMQ = [REPOSITORY / ".build/bullmq/bin/python", "-m", "workers.programs.bullmq_app"]
SIDEKIQ_APP = Path(__file__).with_name("programs") / "sidekiq_app.rb"
TAIL_LINES = 30


class Library(NamedTuple):
    worker: Sequence[object]
    producer: Sequence[object]
    uses_sentinel: bool = False


def celery(name: str, uses_sentinel: bool) -> Library:
    worker = ["celery", "--app", CELERY_APP, "worker", "--concurrency", 2, "--hostname", name]
    return Library([*DEBIAN, *worker], [*DEBIAN, CELERY_APP], uses_sentinel)


RQ = Library(["/usr/bin/rq", "worker", "--config", RQ_APP], [*DEBIAN, RQ_APP])
LIBRARIES = {
    "celery": celery("plain", uses_sentinel=False),
    "rq": RQ,
    "sidekiq": Library(
        ["sidekiq", "--require", SIDEKIQ_APP, "--concurrency", 2],
        ["ruby", "-W0", "-r", SIDEKIQ_APP, "-e", "produce"]),
    "bullmq": Library([*BULLMQ, "worker"], BULLMQ),
    "celery-sentinel": celery("sentinel", uses_sentinel=True),
    "rq-sentinel": RQ._replace(uses_sentinel=True),
}  # fmt: skip


class Outcome(NamedTuple):
    # "ok", "exited", or "deaf" for a worker that is alive and runs no new job.
    state: str
    enqueued: int
    run: int
    lost: int
    duplicated: int
    errors: int
    details: str


class Application:
    """A library's worker and producer, which run until the stack ends."""

    def __init__(
        self, name: str, address: str, folder: Path, stack: contextlib.ExitStack,
        sentinels: Sequence[str] = (), worker_options: Sequence[str] = (),
        settings: Mapping[str, str] | None = None,
    ) -> None:  # fmt: skip
        library = LIBRARIES[name]
        self._folder = folder / name
        self._folder.mkdir()
        (self._folder / "runs").touch()
        self.enter("first")
        variables = {
            "QUEUE": name, "REDIS_URL": f"redis://{address}",
            "SENTINELS": " ".join(sentinels if library.uses_sentinel else []),
            "PYTHONPATH": str(REPOSITORY / "tools/lib"), "PYTHONDONTWRITEBYTECODE": "1",
            **(settings or {}),
        }  # fmt: skip
        self.worker, self.producer = (
            stack.enter_context(Process(line, self._folder / log, variables))
            for line, log in [
                ([*library.worker, *worker_options], "worker.log"),
                (library.producer, "producer.log")])

    def enter(self, phase: str) -> None:
        """Makes the producer enqueue one job, or a stream of them if the phase is `busy`."""
        draft = self._folder / "phase.new"
        draft.write_text(phase)
        draft.replace(self._folder / "phase")
        self._phase = phase

    def has_run_job(self) -> bool:
        """Whether the worker has run a job of the current phase."""
        return any(job.startswith(f"{self._phase}-") for job in self._runs())

    def has_exited(self) -> bool:
        return self.worker.poll() is not None

    def outcome(self) -> Outcome:
        state = "exited" if self.has_exited() else "ok" if self.has_run_job() else "deaf"
        produced, runs = self.producer.output, self._runs()
        enqueued = set(re.findall(r"(?m)^enqueued (\S+)$", produced))
        details = tail(self.worker) + (f"\n{tail(self.producer)}" if state == "deaf" else "")
        return Outcome(
            state, len(enqueued), len(set(runs)), len(enqueued - set(runs)),
            len(runs) - len(set(runs)), len(re.findall(r"(?m)^error ", produced)), details)

    def _runs(self) -> list[str]:
        return (self._folder / "runs").read_text().split()


def tail(process: Process) -> str:
    """Leaves out the source lines of tracebacks, since RQ prints a second one as it exits."""
    lines = [line for line in process.output.splitlines() if line[:4].strip()]
    return "\n".join([f"--- {process.log}", *lines[-TAIL_LINES:]])
