"""Faults of processes, disks and the network."""

import signal
import threading
import time
from pathlib import Path

from harness.programs import Process, preloadable, run

# Longer than a job, so that a worker in a job finds its server gone.
DOWN_SECONDS = 1


def stop(process: Process) -> None:
    process.terminate()
    process.expect_exit(0)
    time.sleep(DOWN_SECONDS)


def stall(processes: list[Process], seconds: float) -> None:
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    for process in processes:
        process.send_signal(signal.SIGCONT)


def cut(matches: list[str], seconds: float) -> None:
    """Drops both directions of each connection in which a packet matches an nftables expression.

    Packets are dropped on arrival, since TCP notices a drop on the way out.
    """
    # Threads share the network namespace, so each has its own table and connection mark.
    mark = threading.get_native_id()
    rules = "".join(f"{match} ct mark set {mark}; " for match in matches)
    run("nft", f"""table ip cut{mark} {{
        chain sent {{ type filter hook output priority 0; {rules} }}
        chain received {{ type filter hook input priority 0; ct mark {mark} drop; }}
    }}""")
    time.sleep(seconds)
    run("nft", f"delete table ip cut{mark}")


class SlowDisk:
    """Acts on the processes that have its environment `variables`."""

    def __init__(self, folder: Path, delay_ms: int = 1500) -> None:
        library = preloadable(Path(__file__).with_name("slow_disk.c"), folder)
        self._flag = folder / "slow"
        self.variables = {
            "LD_PRELOAD": str(library), "SLOW_WHILE": str(self._flag), "SLOW_MS": str(delay_ms)}

    def begin(self) -> None:
        self._flag.touch()

    def end(self) -> None:
        self._flag.unlink()

    def slow_down(self, seconds: float) -> None:
        self.begin()
        time.sleep(seconds)
        self.end()
