"""Builds Martlet in a Debian 13 root, and tests it there with several versions of RocksDB.

With each version, clusters are backed up to S3 and restored, and the storage tests run. "debian" is
that release's own RocksDB. Any other version is taken from conda-forge with micromamba, and
replaces Debian's headers and static library.
"""

import argparse
import os
import re
import shlex
import shutil
import sys
from pathlib import Path

from harness.checks import Failure

from installing.roots import CHECKOUT, TOOLCHAIN_PACKAGES, Root, expect, fresh_root, run

# Ubuntu 24.04 has 8.9.1. These are conda-forge's nearest versions below and above it.
VERSIONS = ["debian", "8.5.3", "9.1.1"]
# Each starts three nodes and writes to them. The second also restarts a node, and adds a fourth.
BACKUP_TESTS = ["test_a_minority_may_be_down", "test_members_of_a_paused_plan_serve"]
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"


def access(scratch: Path) -> list[str]:
    """The options that give a root the checkout, with `scratch` as its .build, and this PyPI."""
    pip = {"PIP_CERT": "/run/host-certificates.crt", "PIP_INDEX_URL": os.getenv("PIP_INDEX_URL")}
    return [
        f"--bind={CHECKOUT}",
        f"--bind={scratch}:{CHECKOUT}/.build",
        f"--chdir={CHECKOUT}",
        f"--bind-ro={CERTIFICATES}:{pip['PIP_CERT']}",
        *(f"--setenv={name}={value}" for name, value in pip.items() if value),
    ]


def replacements(version: str, cache: Path, root: Root) -> list[str]:
    """The mounts that put a version of RocksDB in the place of Debian's."""
    if version == "debian":
        return []
    prefix = cache / f"rocksdb-{version}"
    if not (prefix / "lib/librocksdb.a").exists():
        expect(shutil.which("micromamba") is not None, f"RocksDB {version} needs micromamba")
        run(["micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge", f"rocksdb={version}"])
    library = next(root.path.glob("usr/lib/*/librocksdb.a")).relative_to(root.path)
    return [
        f"--bind-ro={prefix}/include/rocksdb:/usr/include/rocksdb",
        f"--bind-ro={prefix}/lib/librocksdb.a:/{library}",
    ]


def forget_rocksdb(scratch: Path) -> None:
    """Removes what was compiled against RocksDB: the build does not notice other system headers."""
    for folder in (scratch / "server/release", scratch / "tests/debug"):
        for module in ("MartletCRocksDBEvents", "MartletStorage", "StorageTests"):
            for path in folder.glob(f"{module}.build/*.o"):
                path.unlink()
        for path in folder.glob("ModuleCache/*/MartletCRocksDB*.pcm"):
            path.unlink()


def build(root: Root, options: list[str], words: list[str]) -> str:
    """Returns a report that includes the compilers' warnings."""
    output = root.run_with_swift(shlex.join(["tools/build", *words]), options)
    return "\n".join(["built", *(line for line in output.splitlines() if "warning:" in line)])


def summary(pattern: str, output: str) -> str:
    found = re.search(pattern, output)
    if not found:
        raise Failure(f"no test has run:\n{output[-8000:]}")
    return found[0]


def test_clusters(root: Root, options: list[str]) -> str:
    command = ["tools/check-backups", "--binaries", ".build/server/release", *BACKUP_TESTS]
    return summary(r"Ran [1-9]\d* tests? .*", root.run_with_swift(shlex.join(command), options))


def test_target(root: Root, options: list[str], target: str) -> str:
    script = f"""
        set -o pipefail
        NO_COLOR=1 .build/tests/debug/martletPackageTests.xctest --testing-library swift-testing \
            --filter '^{target}[.]' 2>&1 | grep -av -e '^◇' -e '^✔ Suite' -e '^✔ Test "'
    """
    return summary(r"Test run with [1-9]\d* .*", root.run_with_swift(script, options))


def check(root: Root, options: list[str], version: str, swift_options: list[str]) -> None:
    def report(step: str, result: str) -> None:
        print(f"RocksDB {version}, {step}: {result}", flush=True)

    server = ["--scratch-path", ".build/server", "martlet", "martletctl"]
    report("server", build(root, options, [*server, "--", *swift_options]))
    report("clusters and backups", test_clusters(root, options))
    # Sources/C/CLua depends on the internals of the system's Lua and cjson.
    targets = ["StorageTests", "ScriptingTests"]
    tests = ["--profile", "debug", "--scratch-path", ".build/tests", *targets]
    report("unit tests", build(root, options, [*tests, "--", *swift_options]))
    for target in targets:
        report(target, test_target(root, options, target))


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="tools/soak rocksdb",
        description=__doc__,
        epilog="Other options go to `swift build`.",
        allow_abbrev=False,
    )
    parser.add_argument("--cache", type=Path, default=CHECKOUT / ".build/roots")
    parser.add_argument("--scratch-path", type=Path, default=CHECKOUT / ".build/rocksdb")
    parser.add_argument("--version", action="append", help=f"default: {', '.join(VERSIONS)}")
    options, others = parser.parse_known_args()
    cache, scratch = options.cache.resolve(), options.scratch_path.resolve()
    scratch.mkdir(parents=True, exist_ok=True)
    status = 0
    with fresh_root(cache, "trixie") as root:
        root.run(f"apt-get update; apt-get install --no-install-recommends {TOOLCHAIN_PACKAGES}")
        root.run_with_swift("tools/setup", access(scratch))
        for version in options.version or VERSIONS:
            forget_rocksdb(scratch)
            try:
                check(root, access(scratch) + replacements(version, cache, root), version, others)
            except Failure as failure:
                print(f"RocksDB {version}: {failure}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"tools/soak rocksdb: {failure}")
