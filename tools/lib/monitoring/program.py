"""The command line of tools/dashboard."""

import argparse
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from .browser import Browser
from .checks import Failure
from .cluster import Cluster
from .page_test import test_page
from .prometheus_test import test_monitoring_files
from .screenshots import take_screenshots

REPOSITORY = Path(__file__).resolve().parents[3]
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
        help="use the programs in DIR instead of making a release build")
    return parser.parse_args(arguments)


def build() -> Path:
    command = ["swift", "build", "-c", "release", "--package-path", str(REPOSITORY)]
    subprocess.run(command, check=True, stdout=sys.stderr)
    return Path(subprocess.check_output([*command, "--show-bin-path"], text=True).strip())


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        subprocess.run([REPOSITORY / "tools/setup", *PACKAGES[options.action]], check=True)
        binaries = (options.binaries or build()).resolve()
        with (
            tempfile.TemporaryDirectory(prefix="martlet-dashboard-") as directory,
            Cluster(binaries, Path(directory)) as cluster,
            Browser(Path(directory) / "browser") as browser,
        ):
            if options.action == "screenshots":
                take_screenshots(cluster, browser, REPOSITORY / "docs/images")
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
