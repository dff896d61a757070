"""The command line of tools/compat."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.checks import Failure
from harness.nodes import Nodes

from . import fixtures, surface
from .migration import migrate
from .rolling import Roll

FIXTURES = Path(__file__).resolve().parent / "recorded"
NAMESPACE = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"']
# Fixtures are dated back, so that no test machine sees timestamps from the future. Python cannot
# sleep under libfaketime, so the library is passed on to the servers only.
PAST_CLOCK = [
    "env", "NO_FAKE_STAT=1", "faketime", "--exclude-monotonic", "-f", "-1000d",
    "sh", "-c", 'exec env -u LD_PRELOAD SERVER_PRELOAD="$LD_PRELOAD" "$@"', "sh",
]  # fmt: skip


def main(arguments: list[str]) -> int:
    options = _parser().parse_args(arguments)
    if not options.isolated and _has_namespaces():
        clock = PAST_CLOCK if options.command == "record" else []
        os.execvp(NAMESPACE[0], [*NAMESPACE, "sh", *clock, sys.argv[0], "--isolated", *arguments])
    # Unwinding stops the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    folder = Path(tempfile.mkdtemp(prefix="martlet-compat-"))
    try:
        if options.command == "check":
            _check(options.binaries, folder, options.isolated)
        elif options.command == "record":
            _record(options.release, options.binaries, folder, options.isolated)
        else:
            with Nodes(folder / "migration", options.old) as nodes:
                migrate(nodes, options.binaries)
            with Nodes(folder / "roll", options.old) as nodes:
                Roll(nodes, options.binaries, options.rate, options.pause).run()
    except (Failure, OSError, subprocess.TimeoutExpired) as failure:
        print(f"tools/compat: {failure}\nThe nodes' logs are in {folder}", file=sys.stderr)
        return 1
    shutil.rmtree(folder)
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="tools/compat",
        description="Checks compatibility with earlier releases, using real processes.",
        epilog="Exit status: 0 passed, 1 failed, 2 wrong usage.",
    )
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    commands = parser.add_subparsers(dest="command", required=True)
    check = commands.add_parser("check", help="open the fixtures and check the released surface")
    record = commands.add_parser("record", help="write a release's fixtures and surface")
    record.add_argument("release", help="its folder in tools/lib/releases/recorded")
    roll = commands.add_parser("roll", help="upgrade, downgrade and finalize under load")
    roll.add_argument("--old", type=_folder, required=True, help="the previous release's programs")
    roll.add_argument("--rate", type=_count, default=3000, help="requests per second at most")
    roll.add_argument("--pause", type=_count, default=3, help="seconds of load between steps")
    for command in (check, record, roll):
        command.add_argument("--binaries", type=_folder, required=True, help="the programs to run")
    return parser


def _folder(text: str) -> Path:
    if not (Path(text) / "martlet").is_file():
        raise argparse.ArgumentTypeError(f"there is no program 'martlet' in {text}")
    return Path(text).resolve()


def _count(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is not a positive number")
    return int(text)


def _has_namespaces() -> bool:
    if not shutil.which(NAMESPACE[0]):
        return False
    probe = subprocess.run([*NAMESPACE, "sh", "true"], capture_output=True, check=False)
    return probe.returncode == 0


def _record(release: str, binaries: Path, folder: Path, is_isolated: bool) -> None:
    if not is_isolated:
        raise Failure("recording needs a network namespace: see 'unshare --map-root-user --net'")
    target = FIXTURES / release
    target.mkdir(parents=True, exist_ok=True)
    with Nodes(folder / "fixtures", binaries) as nodes:
        fixtures.record(nodes, target)
    with Nodes(folder / "surface", binaries) as nodes:
        lines = sorted(surface.record(nodes))
    (target / "surface.txt").write_text("".join(f"{line}\n" for line in lines))


def _check(binaries: Path, folder: Path, is_isolated: bool) -> None:
    def check_surface() -> None:
        files = FIXTURES.glob("*/surface.txt")
        released = {line for file in files for line in file.read_text().splitlines()}
        with Nodes(folder / "surface", binaries) as nodes:
            surface.check(nodes, released)
        print(f"passed: all {len(released)} released names exist", flush=True)

    def check_fixtures(paths: list[Path]) -> None:
        for path in paths:
            name = path.relative_to(FIXTURES)
            try:
                with Nodes(folder / name, binaries) as nodes:
                    fixtures.check(path, nodes)
            except Failure as failure:
                raise Failure(f"{name}: {failure}") from None
            print(f"passed: {name}", flush=True)

    found = sorted(FIXTURES.glob("*/*.tar.gz"))
    if not found:
        raise Failure(f"there are no fixtures in {FIXTURES}")
    clusters = [path for path in found if path.name == "cluster.tar.gz"]
    with ThreadPoolExecutor(max_workers=4) as pool:
        checks = [pool.submit(check_surface)]
        if is_isolated:
            # One after the other, because they use the same ports.
            checks.append(pool.submit(check_fixtures, clusters))
        else:
            print("skipped: the cluster fixtures need a network namespace")
        checks += [pool.submit(check_fixtures, [path]) for path in found if path not in clusters]
    for each in checks:
        each.result()
