"""Follows docs/install.md in clean Debian 12 roots that have no Swift.

For each way to install, the page's commands run as they are written, in a root that is booted with
systemd in a network namespace of its own. Only downloads and the build use this machine's network.
The installation from source clones the last commit, without uncommitted changes.
"""

import argparse
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from harness.checks import Failure

from installing.check_container import check_container
from installing.roots import CHECKOUT, TOOLCHAIN_PACKAGES, Root, expect, fresh_root, run

Shell = Callable[[str], str]
NODES = "martlet@node1 martlet@node2 martlet@node3"


def commands(*headings: str) -> str:
    """The `sh` blocks under these headings of the page."""
    page = (CHECKOUT / "docs/install.md").read_text()
    script = ""
    for heading in headings:
        section = re.search(rf"(?ms)^##+ {re.escape(heading)}\n(.*?)(?=^##|\Z)", page)
        blocks = re.findall(r"(?ms)^```sh\n(.*?)^```$", section[1] if section else "")
        expect(bool(blocks), f"docs/install.md has no commands under '{heading}'")
        script += "".join(blocks)
    return script


def use_cluster(shell: Shell, start: str) -> None:
    output = shell(
        commands("Create secrets and certificates", "Configure the nodes", start)
        + commands("Wait until they are ready", "Create two users", "Write and read")
    )
    replies = output.strip().splitlines()[-5:]
    expect(
        replies[:4] == ["OK", "OK", "OK", "hello"] and replies[4].startswith("NOPERM"),
        f"the page's commands printed:\n{output}",
    )
    plaintext = shell("redis-cli -p 7379 PING || :")
    expect("NOAUTH" not in plaintext and "PONG" not in plaintext, "the client port takes plaintext")


def expect_data(shell: Shell) -> None:
    """Expects three members, and the value that the page wrote, as its second user."""
    output = shell(
        commands("Wait until they are ready")
        + """
        martletctl status --json | grep -o '"peer_address": *"[^"]*"' | sort -u | wc -l
        REDISCLI_AUTH=$(cat report.password) redis-cli --tls --cacert "$MARTLET_CACERT" \\
            --cert "$MARTLET_CERT" --key "$MARTLET_KEY" --user report -p 7379 GET app:greeting
        """
    )
    expect(output.endswith("\n3\nhello\n"), f"three members and the value are expected:\n{output}")


def check_sandbox(shell: Shell) -> None:
    """What the page says that a node can do under the unit's restrictions."""
    shell(
        commands("Wait until they are ready")
        + """
        set -x
        node() { systemctl show --value --property=MainPID martlet@node1; }
        first=$(node)
        grep -q '^Seccomp:.2' /proc/$first/status
        [ "$(stat -c %U /proc/$first)" = martlet ]
        martletctl config set slowlog-max-len 77
        martletctl config rewrite
        grep -q '^slowlog-max-len 77' /etc/martlet/node1.conf
        martletctl backup /var/backups/martlet
        systemctl reload martlet@node1
        martletctl status
        [ "$(node)" = $first ]

        # A crash is reported with a backtrace.
        kill -SEGV $first
        timeout 60 sh -c 'until journalctl -u martlet@node1 | grep crashed; do sleep 1; done'
        systemctl restart martlet@node1

        echo 'memroy 1gb' > /etc/martlet/typo.conf
        systemctl start martlet@typo || :
        [ "$(systemctl show --value --property=SubState martlet@typo)" = failed ]
        systemctl reset-failed martlet@typo
        """
    )


def check_package(root: Root, packages: Path, later: Path) -> None:
    for folder, target in ((packages, "/root"), (later, "/root/later")):
        root.inside(target).mkdir(exist_ok=True)
        shutil.copy(next(folder.glob("*.deb")), root.inside(target))
    root.run("apt-get update; apt-get install --download-only ~/*.deb curl redis-tools")
    with root.booted() as shell:
        shell(commands("Install the package") + "! systemctl is-active martlet")
        bare = shell("unshare -m sh -c 'mount -t tmpfs none /proc; martletctl --version' || :")
        expect("/proc is not mounted" in bare, f"without /proc, martletctl printed: {bare}")
        shell("systemd-analyze verify --man=no martlet.service martlet@node1.service")
        shell(commands("Run a single node"))
        use_cluster(shell, "Start them with systemd")
        expect_data(shell)
        check_sandbox(shell)

        processes = f"systemctl show --property=MainPID {NODES}"
        before = shell(f"echo '# edited' >> /etc/martlet/martlet.conf; {processes}")
        shell("apt install ./later/*.deb; grep -q '# edited' /etc/martlet/martlet.conf")
        expect(shell(processes) == before, "the upgrade has restarted nodes")
        shell(f"for node in {NODES}; do systemctl restart $node; done")
        expect_data(shell)

        shell("apt remove martlet; grep -q '# edited' /etc/martlet/martlet.conf")
        shell(f"! systemctl is-active {NODES} && [ ! -e /usr/bin/martlet ]")
        shell("apt purge martlet; [ ! -e /etc/martlet/martlet.conf ]")
        shell("apt install ./martlet_*.deb\n" + commands("Start them with systemd"))
        expect_data(shell)


def check_tarball(root: Root, packages: Path) -> None:
    shutil.copy(next(packages.glob("*.tar.gz")), root.inside("/root"))
    root.run("apt-get update; apt-get install --download-only curl redis-tools")
    with root.booted() as shell:
        shell(commands("Install the tarball"))
        use_cluster(shell, "Or start them without systemd")
        expect_data(shell)


def check_source(root: Root, binaries: Path | None) -> None:
    repository = root.inside("/srv/martlet.git")
    run(["git", "clone", "--bare", "--no-local", "--depth=1", CHECKOUT, repository])
    script = commands("Install from source")
    mounts = []
    if binaries:
        script = script.replace("tools/install", "tools/install --binaries /srv/binaries")
        mounts = [f"--bind-ro={binaries}:/srv/binaries"]
        # The build would have installed these.
        script = script.replace("\n", "\nmartlet/tools/setup\n", 1)
    root.run(f"apt-get update; apt-get install --no-install-recommends {TOOLCHAIN_PACKAGES}")
    root.run_with_swift(f"cd; url=file:///srv/martlet.git\n{script}rm -r martlet", mounts)
    root.run("apt-get install --download-only curl redis-tools")
    with root.booted() as shell:
        shell(commands("Run a single node"))
        use_cluster(shell, "Start them with systemd")
        expect_data(shell)
        shell("/usr/local/share/martlet/uninstall")
        shell(f"! systemctl is-active {NODES} && [ -e /var/lib/martlet/node1/data/CURRENT ]")
        left = shell("find /usr/local /etc/systemd -name '*martlet*'")
        expect(not left, f"uninstall has left:\n{left}")


def main() -> int:
    ways = ["package", "tarball", "source", "container"]
    parser = argparse.ArgumentParser(prog="tools/soak install", description=__doc__)
    parser.add_argument("--cache", type=Path, default=CHECKOUT / ".build/roots")
    parser.add_argument("--binaries", type=Path, help="use these programs instead of building")
    parser.add_argument("--only", action="append", choices=ways)
    options = parser.parse_args()
    binaries: Path | None = options.binaries and options.binaries.resolve()
    run([CHECKOUT / "tools/setup", "curl", "iproute2", "redis-tools"])
    status = 0
    with tempfile.TemporaryDirectory() as scratch:

        def packages(name: str, variables: dict[str, str]) -> Path:
            folder = Path(scratch) / name
            if not folder.exists():
                command = [f"{CHECKOUT}/tools/package", f"--output={folder}"]
                command += [f"--binaries={binaries}"] if binaries else []
                run(command, dict(os.environ) | variables)
            return folder

        # A time in 2100 makes a higher version.
        later = {"SOURCE_DATE_EPOCH": "4102444800", "DPKG_DEB_COMPRESSOR_TYPE": "none"}
        checks: dict[str, Callable[[Root], None]] = {
            "package": lambda root: check_package(
                root, packages("now", {}), packages("later", later)
            ),
            "tarball": lambda root: check_tarball(root, packages("now", {})),
            "source": lambda root: check_source(root, binaries),
            "container": lambda root: check_container(root, packages("now", {})),
        }
        for way in options.only or ways:
            try:
                with fresh_root(options.cache.resolve(), "bookworm") as root:
                    checks[way](root)
                print(f"{way}: passed", flush=True)
            except Failure as failure:
                print(f"{way}: failed: {failure}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"tools/soak install: {failure}")
