"""Runs a job queue's producer on the first node, and a worker on each of the others.

Jobs record their runs in a file, so the check does not depend on the store.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

COUNT = 100
FOLDER = Path(__file__).parent

# As part of `lib`, since this module has the same name as that package.
sys.path.append(str(FOLDER.resolve().parents[3] / "tools"))
from lib.harness import waiting


def url():
    return f"redis://127.0.0.1:{os.environ.get('PORT') or sys.argv[1]}/1"


def record(number):
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(f"{number}\n")
    return 2 * number


def wait_for(condition, what):
    waiting.wait_for(what, condition)


@contextlib.contextmanager
def workers(*command):
    """Afterwards the jobs 0 to COUNT - 1 must each have run exactly once."""
    with tempfile.NamedTemporaryFile("r") as ledger:
        processes = [
            subprocess.Popen(
                command, cwd=FOLDER, env={**os.environ, "PORT": port, "LEDGER": ledger.name})
            for port in sys.argv[2:]]

        def runs():
            return sorted(map(int, Path(ledger.name).read_text().split()))

        def is_finished():
            assert all(each.poll() is None for each in processes), "a worker has ended"
            return len(set(runs())) == COUNT

        try:
            yield
            wait_for(is_finished, "the jobs")
        finally:
            for process in processes:
                process.kill()
                process.wait()
        assert runs() == list(range(COUNT)), runs()
