"""What tools/test runs, divided into jobs that can run side by side."""

import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
LONG_TESTS = Path(__file__).with_name("long.txt")

# Test targets that use no real clock or socket, so that they can run at the lowest priority.
DETERMINISTIC = [
    "AccessControl", "AntiEntropy", "Backups", "Causality", "Consensus", "Engine", "Essentials",
    "Following", "Fuzz", "Histories", "Jobs", "Membership", "Objects", "PeerProtocol", "Placement",
    "Query", "RDB", "RESP", "Replication", "Repository", "Search", "Sessions", "Simulator",
    "martlet_sim",
]
# Their suites start servers, and a process runs one test of them at a time.
SERIAL = ["ClusterTests.ClusterScenarios", "ServerTests.ProcessTests"]
# The test program needs half a second of CPU to start, so small suites share a job.
SERIAL_TESTS_PER_JOB = 16
# Add a seed with which tools/soak has found a fault.
FUZZ_SEEDS = [1]
# What a node otherwise executes itself again for. The nodes of the Python tools still do that.
MALLOC = "GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=127"


@dataclass(frozen=True)
class Job:
    name: str
    command: list[str]
    # Whether it only gets the CPU time that other jobs leave.
    is_background: bool = False
    # After this, it counts as hung. 0 is no limit.
    seconds_max: int = 3600


def output(command: list[str]) -> list[str]:
    run = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, cwd=ROOT)
    return run.stdout.splitlines()


def swift_tests(programs: Path) -> list[str]:
    program = f"{programs}/martletPackageTests.xctest"
    return ["env", MALLOC, program, "--testing-library", "swift-testing"]


def swift_jobs(programs: Path) -> list[Job]:
    """Every Swift test that is not long, in exactly one job."""
    long = [line for line in LONG_TESTS.read_text().splitlines() if not line.startswith("#")]
    # By prefix of their names: a serial suite, or else a target.
    wanted: dict[str, int] = defaultdict(int)
    skipped: dict[str, list[str]] = defaultdict(list)
    tests = output([*swift_tests(programs), "--list-tests"])
    for part in long:
        if not any(part in test for test in tests):
            raise SystemExit(f"{LONG_TESTS}: no test matches '{part}'")
    for test in tests:
        outer, inner, *_ = [*test.split("/"), ""]
        prefix = f"{outer}/{inner}/" if outer in SERIAL else test.partition(".")[0] + "."
        parts = [part for part in long if part in test]
        skipped[prefix] += parts
        if not parts:
            wanted[prefix] += 1

    def job(name: str, prefixes: list[str], is_background: bool = False) -> Job:
        skips = [re.escape(part) for prefix in prefixes for part in skipped[prefix]]
        skips += [re.escape(suite) for suite in SERIAL if suite.partition(".")[0] + "." in prefixes]
        options = ["--filter", "^(?:" + "|".join(map(re.escape, prefixes)) + ")"]
        options += ["--skip", "|".join(skips)] if skips else []
        return Job(name, swift_tests(programs) + options, is_background)

    batches: list[list[str]] = [[]]
    for suite in sorted(prefix for prefix in wanted if prefix.endswith("/")):
        if sum(wanted[other] for other in batches[-1]) + wanted[suite] > SERIAL_TESTS_PER_JOB:
            batches.append([])
        batches[-1].append(suite)
    targets = sorted(prefix for prefix in wanted if prefix.endswith("."))
    pure = [target for target in targets if target.removesuffix("Tests.") in DETERMINISTIC]
    return [
        job("deterministic", pure, is_background=True),
        *(job("+".join(s.split("/")[1] for s in batch), batch) for batch in batches if batch),
        *(job(target[:-1], [target]) for target in targets if target not in pure),
    ]


def tool_jobs(programs: Path) -> list[Job]:
    """The checks that have a command of their own."""
    binaries = ["--binaries", str(programs)]
    jobs = [Job("examples", ["tools/examples", *binaries])]
    for suite in ("backups", "follow", "regions", "changes"):
        command = [f"tools/check-{suite}", *binaries]
        jobs += [Job(f"{suite}:{part}", [*command, part]) for part in output([*command, "--list"])]
    fuzz = ["tools/fuzz", "--seconds", "20", "--program", f"{programs}/martlet", "--seed"]
    return [
        *jobs,
        Job("runner", [sys.executable, "-B", "-m", "testing.test_runner"]),
        Job("histories", [sys.executable, "-B", "-m", "soaking.test_histories"]),
        Job("growth", [sys.executable, "-B", "-m", "soaking.test_growth"]),
        Job("excerpts", [sys.executable, "-B", "-m", "benchmark.test_excerpts"]),
        Job("training", [sys.executable, "-B", "-m", "benchmark.test_training", str(programs)]),
        Job("compat", ["tools/compat", "check", *binaries]),
        Job("package", ["tools/check-package", *binaries]),
        Job("dashboard", ["tools/dashboard", "test", *binaries]),
        Job("docs", ["tools/docs", "--check", *binaries]),
        *(Job(f"fuzz:{seed}", [*fuzz, str(seed)]) for seed in FUZZ_SEEDS),
        # The program itself. SimulatorTests runs most seeds.
        Job("martlet-sim", [f"{programs}/martlet-sim", "--first-seed", "1", "--seeds", "4"], True),
    ]
