"""Throw-away Debian root file systems, in which commands run under systemd-nspawn."""

import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from harness.checks import Failure
from harness.waiting import wait_for

CHECKOUT = Path(__file__).resolve().parents[3]
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# What the Swift toolchain needs of Debian, besides the packages that tools/setup installs.
TOOLCHAIN_PACKAGES = "binutils git libc6-dev libcurl4 libedit2 libncurses6 libsqlite3-0 libxml2 g++"


def expect(condition: bool, message: str) -> None:
    if not condition:
        raise Failure(message)


def run(command: Sequence[str | Path], env: dict[str, str] | None = None) -> str:
    """Returns the standard output and error of a command that has to succeed."""
    # A file, since a pipe would stay open while anything that the command started runs.
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        status = subprocess.call(
            command, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT
        )
        log.seek(0)
        output = log.read()
    words = " ".join(map(str, command))
    expect(status == 0, f"{words}\nexited with {status}:\n{output[-8000:]}")
    return output


def toolchain() -> Path:
    """The directory that has the Swift toolchain's bin and lib."""
    resources = run(["swiftc", "-print-target-info"]).split('"runtimeResourcePath": "')[1]
    return Path(resources.split('"')[0]).parents[1]


def mirror() -> str:
    """The Debian mirror that this machine's apt uses."""
    found = run(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]).split()
    expect(bool(found), "apt knows no Debian mirror: run apt-get update")
    return found[0]


class Root:
    """A copy of a minimal Debian installation that has systemd and no Swift."""

    def __init__(self, path: Path, downloads: Path) -> None:
        self.path = path
        self.nspawn = [
            *("env", "SYSTEMD_NSPAWN_TMPFS_TMP=0", "systemd-nspawn", "--quiet"),
            *("--register=no", "--link-journal=no"),
            # Only a machine that runs systemd can give the container a unit of its own.
            *([] if Path("/run/systemd/system").exists() else ["--keep-unit"]),
            *("--directory", str(path), f"--machine={path.parent.name.replace('_', '-')}-root"),
            f"--bind={downloads}:/var/cache/apt/archives",
        ]

    def inside(self, path: str) -> Path:
        return self.path / path.lstrip("/")

    def run(self, script: str, options: Sequence[str] = ()) -> str:
        """Runs a script without booting, in this machine's network, so that apt works."""
        return run(
            [*self.nspawn, "--as-pid2", "--console=pipe", "--resolv-conf=copy-host"]
            + ["--setenv=DEBIAN_FRONTEND=noninteractive", *options, "bash", "-exc", script]
        )

    def run_with_swift(self, script: str, options: Sequence[str] = ()) -> str:
        """Like `run`, with this machine's toolchain mounted while the script runs."""
        swift = toolchain()
        expect(swift != Path("/usr"), "the Swift toolchain must be in a directory of its own")
        return self.run(
            script, [f"--bind-ro={swift}", f"--setenv=PATH={swift}/bin:{PATH}", *options]
        )

    @contextmanager
    def booted(self) -> Iterator[Callable[[str], str]]:
        """Boots systemd in a network namespace of its own; yields a function that runs scripts."""
        with open(self.path.parent / "console.log", "w") as console:
            nspawn = subprocess.Popen(
                [*self.nspawn, "--boot", "--private-network", "--console=pipe"],
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
            )
        try:
            init = wait_for("systemd to start", lambda: _init_of(nspawn))
            enter = ["nsenter", "--all", f"--target={init}"]
            environment = {"PATH": PATH, "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}

            def execute(script: str) -> str:
                return run([*enter, "bash", "-ec", f"set -o pipefail; cd; {script}"], environment)

            # "degraded" is no failure of Martlet.
            execute("systemctl is-system-running --wait || :")
            try:
                yield execute
            except Failure as failure:
                journal = execute("journalctl --no-pager --lines=40 --unit='martlet*'")
                raise Failure(f"{failure}\nThe journal:\n{journal}") from None
        finally:
            nspawn.send_signal(signal.SIGTERM)
            nspawn.wait()


def children(process: "subprocess.Popen[bytes]") -> list[int]:
    listed = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text()
    return [int(pid) for pid in listed.split()]


def _processes_in(root: Root) -> list[str]:
    found = []
    for link in Path("/proc").glob("[0-9]*/root"):
        # The process may have exited.
        with suppress(OSError):
            if link.samefile(root.path):
                found.append(link.parent.name)
    return found


def _init_of(nspawn: "subprocess.Popen[bytes]") -> int | None:
    """The process number of the container's systemd, once that takes requests."""
    expect(nspawn.poll() is None, "systemd-nspawn has exited")
    for child in children(nspawn):
        try:
            is_systemd = Path(f"/proc/{child}/comm").read_text() == "systemd\n"
        except OSError:
            continue  # A helper of systemd-nspawn that has exited.
        if is_systemd and Path(f"/proc/{child}/root/run/systemd/private").exists():
            return child
    return None


@contextmanager
def fresh_root(cache: Path, suite: str) -> Iterator[Root]:
    """A copy of the suite's root in `cache`, which is bootstrapped on first use."""
    expect(os.geteuid() == 0, "this check has to run as root")
    run([CHECKOUT / "tools/setup", "debootstrap", "systemd-container"])
    pristine, downloads = cache / suite, cache / f"{suite}-downloads"
    downloads.mkdir(parents=True, exist_ok=True)
    if not pristine.exists():
        print(f"Bootstrapping Debian {suite} in {pristine}", flush=True)
        partial = cache / f"{suite}-partial"
        shutil.rmtree(partial, ignore_errors=True)
        include = "--include=systemd,systemd-sysv,sudo"
        run(["debootstrap", "--variant=minbase", include, suite, partial, mirror()])
        partial.rename(pristine)
    with tempfile.TemporaryDirectory(dir=cache, prefix="run") as scratch:
        root = Root(Path(scratch) / "root", downloads)
        run(["cp", "--archive", "--reflink=auto", pristine, root.path])
        # A reader would answer yes when apt asks. The other settings only save time.
        apt = 'APT::Get::Assume-Yes "true";\nAcquire::Languages "none";\nAcquire::Retries "0";\n'
        root.inside("/etc/apt/apt.conf.d/90check").write_text(apt)
        root.inside("/etc/dpkg/dpkg.cfg.d/quick").write_text("force-unsafe-io\n")
        yield root
        left = _processes_in(root)
        expect(not left, f"processes are still running in the root: {', '.join(left)}")
