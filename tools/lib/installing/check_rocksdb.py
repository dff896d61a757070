"""Makes a debug build with a RocksDB from conda-forge in place of this machine's, and tests it.

The storage tests run, and then clusters are backed up to S3 and restored.
"""

import argparse
import os
import shutil
import sys
from pathlib import Path

from harness.checks import Failure

from installing import library_tests
from installing.roots import CHECKOUT, expect, run

# That of Debian 13.
VERSION = "9.10.0"


def install(version: str, cache: Path) -> Path:
    """Returns a prefix whose folder `headers` has those of RocksDB, and of no other library."""
    prefix = cache / f"rocksdb-{version}"
    if not (prefix / "lib/librocksdb.a").exists():
        expect(shutil.which("micromamba") is not None, f"RocksDB {version} needs micromamba")
        run(["micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge", f"rocksdb={version}"])
    if not (prefix / "headers/rocksdb").exists():
        (prefix / "headers").mkdir(exist_ok=True)
        (prefix / "headers/rocksdb").symlink_to("../include/rocksdb")
    return prefix


def forget_rocksdb(programs: Path) -> None:
    """Removes what was compiled against RocksDB: the build does not notice other system headers."""
    for module in ("MartletCRocksDBEvents", "MartletStorage", "StorageTests"):
        for path in programs.glob(f"{module}.build/*.o"):
            path.unlink()
    for path in programs.glob("ModuleCache/*/MartletCRocksDB*.pcm"):
        path.unlink()


def check(version: str, prefix: Path, scratch: Path, is_storage_only: bool) -> None:
    def execute(words: list[str]) -> str:
        choice = {"CPATH": f"{prefix}/headers", "MARTLET_ROCKSDB": f"{prefix}/lib/librocksdb.a"}
        return run(words, os.environ | choice)

    def report(result: str) -> None:
        print(f"RocksDB {version}, {result}", flush=True)

    targets = ["StorageTests", *([] if is_storage_only else ["martlet", "martletctl"])]
    # The prefix also has the C++ library that its RocksDB needs, which may be newer than ours.
    linking = ["-Xlinker", f"-L{prefix}/lib", "-Xlinker", f"-rpath={prefix}/lib"]
    profile = ["--profile", "debug", "--scratch-path", str(scratch)]
    execute(["tools/build", *profile, *targets, "--", *linking])
    report(f"built {', '.join(targets)}")
    report(library_tests.test_target(execute, str(scratch / "debug"), "StorageTests"))
    if not is_storage_only:
        report(library_tests.test_backups(execute, str(scratch / "debug")))


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/soak rocksdb", description=__doc__)
    parser.add_argument("--version", action="append", help=f"repeatable; default: {VERSION}")
    parser.add_argument("--storage-only", action="store_true", help="build and start no server")
    parser.add_argument("--cache", type=Path, default=CHECKOUT / ".build/rocksdb")
    parser.add_argument("--scratch-path", type=Path, default=CHECKOUT / ".build/rocksdb/build")
    options = parser.parse_args()
    cache, scratch = options.cache.resolve(), options.scratch_path.resolve()
    status = 0
    for version in options.version or [VERSION]:
        try:
            forget_rocksdb(scratch / "debug")
            check(version, install(version, cache), scratch, options.storage_only)
        except Failure as failure:
            print(f"RocksDB {version}: {failure}", flush=True)
            status = 1
        finally:
            # Other builds may use the same folder.
            forget_rocksdb(scratch / "debug")
    return status


if __name__ == "__main__":
    sys.exit(main())
