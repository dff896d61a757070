"""Builds Martlet in a Debian 13 root, and tests it there with that release's libraries.

Clusters are backed up to S3 and restored, and the unit tests of storage and scripting run.
"""

import argparse
import os
import shlex
import sys
from pathlib import Path

from harness.checks import Failure

from installing import library_tests
from installing.roots import CHECKOUT, TOOLCHAIN_PACKAGES, fresh_root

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


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/soak debian13", description=__doc__)
    parser.add_argument("--cache", type=Path, default=CHECKOUT / ".build/roots")
    parser.add_argument("--scratch-path", type=Path, default=CHECKOUT / ".build/debian13")
    options = parser.parse_args()
    scratch = options.scratch_path.resolve()
    scratch.mkdir(parents=True, exist_ok=True)
    with fresh_root(options.cache.resolve(), "trixie") as root:

        def execute(words: list[str]) -> str:
            return root.run_with_swift(shlex.join(words), access(scratch))

        root.run(f"apt-get update; apt-get install --no-install-recommends {TOOLCHAIN_PACKAGES}")
        execute(["tools/build", "--scratch-path", ".build/server", "martlet", "martletctl"])
        print(library_tests.test_backups(execute, ".build/server/release"), flush=True)
        # Sources/C/CLua depends on the internals of the system's Lua and cjson.
        targets = ["StorageTests", "ScriptingTests"]
        execute(["tools/build", "--profile", "debug", "--scratch-path", ".build/tests", *targets])
        for target in targets:
            print(library_tests.test_target(execute, ".build/tests/debug", target), flush=True)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"tools/soak debian13: {failure}")
