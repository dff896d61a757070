import os
import subprocess
import sys

import harness

JOB = str(harness.FOLDER / "sidekiq_job.rb")

with harness.workers("sidekiq", "--require", JOB, "--concurrency", "4"):
    subprocess.run(
        ["ruby", "-r", JOB, "-e", f"{harness.COUNT}.times {{ |n| Record.perform_async(n) }}"],
        env={**os.environ, "PORT": sys.argv[1]}, check=True)
