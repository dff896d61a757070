"""The command line of tools/dashboard."""

import argparse
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from harness.checks import Failure
from harness.programs import REPOSITORY, build

from .browser import Browser
from .cluster import Cluster
from .page_test import test_page
from .prometheus_test import test_monitoring_files
from .screenshots import take_screenshots

PACKAGES = {
    "test": ["chromium-headless-shell", "fonts-dejavu-core", "prometheus"],
    "screenshots": ["chromium-headless-shell", "fonts-inter", "pngquant"],
}


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tools/dashboard", formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Starts a cluster on loopback, installing missing Debian packages first.\n\n"
        "  test         Checks the admin page in headless Chromium, and the alert rules and\n"
        "               the Grafana dashboard with promtool and against the nodes' metrics.\n"
        "  screenshots  Writes the pictures of the page in docs/images. Takes two minutes.",
        epilog="Exit status: 0 success, 1 failure, 2 wrong usage.")
    parser.add_argument("action", choices=PACKAGES)
    parser.add_argument(
        "--binaries", type=Path, metavar="DIR",
        help="use the programs in DIR instead of building them")
    return parser.parse_args(arguments)


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        subprocess.run([REPOSITORY / "tools/setup", *PACKAGES[options.action]], check=True)
        binaries = (options.binaries or build("martlet", "martletctl", "martlet-bench")).resolve()
        with (
            tempfile.TemporaryDirectory(prefix="martlet-dashboard-") as directory,
            Cluster(Path(directory), binaries) as cluster,
            Browser(Path(directory) / "browser") as browser,
            ExitStack() as stack,
        ):
            if options.action == "screenshots":
                take_screenshots(cluster, browser, REPOSITORY / "docs/images", stack)
            else:
                test_page(cluster, browser)
                test_monitoring_files(cluster, REPOSITORY / "config")
        return 0
    except (Failure, OSError, subprocess.SubprocessError) as error:
        print(f"tools/dashboard: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("tools/dashboard: interrupted", file=sys.stderr)
        return 1
