"""Builds Martlet against newer versions of RocksDB and runs the storage tests with each.

The builds take place in a Debian 13 root. "debian" is that release's own RocksDB. Any other
version is taken from conda-forge with micromamba, and replaces Debian's headers and static library.
"""

import argparse
import shlex
import shutil
import sys
from pathlib import Path

from installing.roots import CHECKOUT, TOOLCHAIN_PACKAGES, Failure, Root, expect, fresh_root, run

# conda-forge has no 8.9, the version of Ubuntu 24.04. It lies between these two.
VERSIONS = ["debian", "8.5.3"]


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
    for module in ("MartletCRocksDBEvents", "MartletStorage", "StorageTests"):
        for path in scratch.glob(f"debug/{module}.build/*.o"):
            path.unlink()
    for path in scratch.glob("debug/ModuleCache/*/MartletCRocksDB*.pcm"):
        path.unlink()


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
    mounts = [f"--bind={CHECKOUT}", f"--bind={scratch}", f"--chdir={CHECKOUT}"]
    build = ["swift", "build", "--build-tests", "--disable-xctest", f"--scratch-path={scratch}"]
    tests = [f"{scratch}/debug/martletPackageTests.xctest", "--testing-library", "swift-testing"]
    script = f"""
        set -o pipefail
        {shlex.join(build + others)}
        NO_COLOR=1 {shlex.join(tests)} --filter '^StorageTests[.]' 2>&1 |
            grep -av -e '^◇' -e '^✔ Suite' -e '^✔ Test "'
    """
    status = 0
    with fresh_root(cache, "trixie") as root:
        packages = f"{TOOLCHAIN_PACKAGES} binutils-gold"
        root.run(f"apt-get update; apt-get install --no-install-recommends {packages}")
        root.run_with_swift("tools/setup", mounts)
        for version in options.version or VERSIONS:
            forget_rocksdb(scratch)
            try:
                output = root.run_with_swift(script, mounts + replacements(version, cache, root))
                summary = [line for line in output.splitlines() if "Test run with" in line]
                expect(bool(summary), f"no test has run:\n{output}")
                print(f"RocksDB {version}: {summary[-1]}", flush=True)
            except Failure as failure:
                print(f"RocksDB {version}: {failure}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"tools/soak rocksdb: {failure}")
