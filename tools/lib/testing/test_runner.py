"""The verdicts of tools/test's runner."""

import contextlib
import io
import sys
import tempfile
import unittest
from pathlib import Path

from harness import suites

from testing.jobs import Job
from testing.run import report, run


def printing(text, status=0):
    return Job(f"job-{len(text)}", ["sh", "-c", 'echo "$0"; exit "$1"', text, str(status)])


class Verdicts(unittest.TestCase):
    def verdict(self, *jobs):
        """The exit status and the last line."""
        output = io.StringIO()
        with tempfile.TemporaryDirectory() as logs, contextlib.redirect_stdout(output):
            status = report(run(list(jobs), Path(logs)), 0)
        return status, output.getvalue().splitlines()[-1]

    def test_the_last_line_adds_up_all_jobs(self):
        swift = printing("✔ Test run with 12 tests in 2 suites passed after 1 seconds.")
        python = printing("Ran 3 tests in 1s\n\nOK (skipped=1)")
        self.assertEqual(
            self.verdict(swift, python, printing("fine")), (0, "15 passed, 0 failed, 1 skipped"))

    def test_failed_tests_are_counted(self):
        log = '✘ Test "a" failed after 1\n✘ Test "b" failed after 1\n✘ Test run with 5 tests'
        self.assertEqual(self.verdict(printing(log, 1)), (1, "3 passed, 2 failed"))

    def test_a_job_without_tests_fails_whatever_its_status(self):
        for log in ["✔ Test run with 0 tests passed", "Ran 0 tests in 0s", "◇ Test run started."]:
            self.assertEqual(self.verdict(printing(log)), (1, "0 passed, 1 failed"), log)

    def test_a_run_of_only_skipped_tests_fails(self):
        log = '➜ Test "a" skipped: "no Redis"\n✔ Test run with 1 test passed'
        self.assertEqual(self.verdict(printing(log)), (1, "0 passed, 0 failed, 1 skipped"))

    def test_a_hung_job_is_ended(self):
        job = Job("hung", ["sleep", "600"], seconds_max=1)
        self.assertEqual(self.verdict(job), (1, "0 passed, 1 failed"))

    def test_a_python_suite_rejects_a_selector_without_tests(self):
        job = Job("none", [sys.executable, "-B", "-m", "testing.test_runner", "-k", "absent"])
        self.assertEqual(self.verdict(job), (1, "0 passed, 1 failed"))


if __name__ == "__main__":
    suites.main("testing.test_runner")
