"""The command line of tools/bench."""

import argparse
import contextlib
import json
import signal
import sys
import tempfile
from pathlib import Path

from harness.programs import build

from . import datatypes, defaults, machine, proportion, publishing, rounds, rude, scale, setup
from .published import PARTS
from .report import Report
from .runner import Runner, Settings
from .sections import SECTIONS
from .servers import Programs, StartError

REPOSITORY = Path(__file__).resolve().parents[3]
ROWS = [*datatypes.ROWS, *defaults.ROWS, *proportion.ROWS, *rounds.ROWS, *scale.ROWS]


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.exit(2, f"{self.prog}: {message} (see {self.prog} --help)\n")


def parse(arguments):
    sections = "\n".join(f"  {name:<15}{part.summary}" for name, part in SECTIONS.items())
    parser = Parser(
        prog="tools/bench",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Compares Martlet with Redis and etcd, side by side on this machine, and\n"
        "writes a Markdown report. Installs what is missing from Debian's packages and builds\n"
        "Martlet (release). Servers run on free loopback ports, in a directory that is removed\n"
        "at the end.\n"
        "All sections take two hours, with --quick about 20 minutes.",
        epilog=f"Sections (default: all):\n{sections}\n\n"
        "Exit status: 0 measured (goals reached or not), 1 failed, 2 wrong usage.",
    )
    parser.add_argument("sections", metavar="SECTION", nargs="*", help="what to measure")
    parser.add_argument("--quick", action="store_true", help="one short round of each")
    parser.add_argument(
        "--manual", action="store_true",
        help="measure the tables of docs/performance.md and write them there; of the other options"
        f" only --binaries and --dir apply. In place of sections, name parts: {', '.join(PARTS)}")
    parser.add_argument("--rounds", type=int, metavar="COUNT", help="rounds (5)")
    parser.add_argument("--seconds", type=float, metavar="SECONDS", help="of one measurement (5)")
    parser.add_argument("--output", type=Path, metavar="FILE", help="write the report to FILE")
    parser.add_argument(
        "--json", type=Path, metavar="FILE",
        help="write goals, tables and the figures of the sections on faults, to FILE as JSON")
    parser.add_argument(
        "--chart", type=Path, metavar="FILE", help="defaults, outage: draw it as a PNG file")
    parser.add_argument(
        "--away", type=float, metavar="SECONDS",
        help="hints, outage: how long the node is away (20; with --quick 5)")
    parser.add_argument(
        "--write-rate", type=int, metavar="COUNT",
        help="hints, outage: writes a second (5000);"
        " regions: five times each region's requests a second")
    parser.add_argument(
        "--hint-nodes", type=int, metavar="COUNT", help="hints: nodes, 3 or more (3)")
    parser.add_argument(
        "--keys", type=int, metavar="COUNT",
        help="moves: keys (5000000; with --quick 50000); follow: keys (500000; 50000);"
        " latency: keys (1000000; 200000); large-node: keys (20000000; 200000)")
    parser.add_argument(
        "--rows", type=lambda text: text.split(","), default=ROWS, metavar="NAME,...",
        help=f"types: only these ({', '.join(datatypes.ROWS)});"
        f" defaults: only these ({', '.join(defaults.ROWS)});"
        f" scale: only these ({', '.join(scale.ROWS)});"
        f" proportion: only these ({', '.join(proportion.ROWS)});"
        f" rounds and places: only these ({', '.join(rounds.ROWS)})")
    parser.add_argument(
        "--elements", type=int, metavar="COUNT",
        help="types: the largest collection (10000000; with --quick 100000)")
    parser.add_argument(
        "--rude", action="append", choices=rude.ALL, metavar="NAME",
        help=f"fairness: only this client; repeatable ({', '.join(rude.ALL)})")
    parser.add_argument(
        "--compare", type=Path, metavar="FILE", 
        help="defaults, single, cluster, replicated, latency, instructions, rounds, places, scale,"
        " proportion:"
        " the martlet of another build")
    parser.add_argument(
        "--record", action="store_true",
        help="instructions: store the counts as the last release's; with --compare, that build's")
    parser.add_argument(
        "--dir", type=Path, default=Path("/var/tmp"), metavar="DIRECTORY",
        help="where the servers' data is kept meanwhile: a real disk (/var/tmp)",
    )
    parser.add_argument(
        "--keep", action="store_true",
        help="leave the servers' data and logs where they are, and say where;"
        " rounds: also callgrind's profiles",
    )
    parser.add_argument(
        "--binaries", type=Path, metavar="DIRECTORY",
        help="use the programs in DIRECTORY instead of building",
    )
    parser.add_argument(
        "--martlet-option", action="append", default=[], metavar="NAME=VALUE",
        help="a setting for every Martlet node, such as shards=1; repeatable",
    )
    options = parser.parse_args(arguments)
    for name in options.sections:
        if name not in (PARTS if options.manual else SECTIONS):
            parser.error(f"unknown {'part' if options.manual else 'section'} '{name}'")
    for name in options.rows:
        if name not in ROWS:
            parser.error(f"unknown row '{name}'")
    if options.elements is not None and options.elements < 1000:
        parser.error("'--elements' must be 1000 or more")
    for text in options.martlet_option:
        if "=" not in text:
            parser.error(f"'--martlet-option' must be NAME=VALUE, not '{text}'")
    if options.rounds is not None and options.rounds < 1:
        parser.error("'--rounds' must be 1 or more")
    if options.seconds is not None and options.seconds < 0.5:
        parser.error("'--seconds' must be 0.5 or more")
    for name, least in (("away", 1), ("write_rate", 1), ("hint_nodes", 3), ("keys", 1)):
        value = getattr(options, name)
        if value is not None and value < least:
            parser.error(f"'--{name.replace('_', '-')}' must be {least} or more")
    return options


def main(arguments):
    options = parse(arguments)
    # Ends through the same clean-up as everything else.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        return publish(options) if options.manual else measure(options)
    except (StartError, setup.SetupError, OSError) as error:
        print(f"tools/bench: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("tools/bench: interrupted", file=sys.stderr)
        return 1


@contextlib.contextmanager
def server_directory(options):
    """Where the servers' data is kept."""
    if options.keep:
        directory = tempfile.mkdtemp(prefix="martlet-bench-", dir=options.dir)
        print(f"data and logs: {directory}", file=sys.stderr, flush=True)
        yield directory
    else:
        with tempfile.TemporaryDirectory(
                prefix="martlet-bench-", dir=options.dir) as directory:
            yield directory


def find_binaries(options):
    products = ("martlet", "martlet-bench", "martletctl", "martlet-dump")
    return (options.binaries or build(*products, profile="package")).resolve()


def publish(options):
    shared = ["--binaries", str(find_binaries(options)), "--dir", str(options.dir.resolve())]
    return publishing.publish(options.sections, shared)


def measure(options):
    names = options.sections or list(SECTIONS)
    setup.install(REPOSITORY, names)
    binaries = find_binaries(options)
    for name in ("martlet",) if names == ["rounds"] else ("martlet", "martlet-bench"):
        if not (binaries / name).exists():
            raise setup.SetupError(f"there is no {name} in {binaries}")
    kind = machine.filesystem(options.dir)
    if kind in ("tmpfs", "ramfs"):
        raise setup.SetupError(f"{options.dir} is {kind}: syncing means nothing there (see --dir)")
    settings = Settings(
        rounds=options.rounds or (1 if options.quick else 5),
        seconds=options.seconds or (1 if options.quick else 5),
        quick=options.quick,
        away=options.away or (5 if options.quick else 20),
        write_rate=options.write_rate or 5000,
        hint_nodes=options.hint_nodes or 3,
        rude=options.rude or list(rude.ALL),
        compared=options.compare and options.compare.resolve(),
        records=options.record,
        keys=options.keys,
        keeps=options.keep,
        chart=options.chart,
        rows=options.rows,
        elements=options.elements or (100_000 if options.quick else 10_000_000),
    )
    with server_directory(options) as directory:
        programs = Programs(binaries, Path(directory), options.martlet_option)
        report, failed = Report(), []
        machine.describe(report, programs, settings, options.dir, REPOSITORY)
        for name in names:
            runner = Runner(programs, settings)
            print(f"== {name}", file=sys.stderr, flush=True)
            try:
                SECTIONS[name].measure(programs, runner, report)
            except StartError as error:
                # The other sections are still worth something.
                print(f"tools/bench: {name}: {error}", file=sys.stderr)
                report.paragraph(f"**This section failed: {error}**")
                failed.append(name)
            finally:
                programs.stop_all()
    if options.json:
        options.json.write_text(json.dumps(report.json, indent=2) + "\n")
    if options.output:
        options.output.write_text(report.text)
    else:
        print(report.text, end="")
    return 1 if failed else 0
