"""What one polite client notices of rude ones, and what these make a node hold."""

import multiprocessing
import threading
import time

from . import proc, rude
from .faults import say
from .report import mebibytes, number
from .servers import StartError, command

MEMORY_MIB = 256
CLIENT_MEMORY_MIB = 256
# The program itself, and what is on its way through it.
REST_MIB = 128
# Nobody waits longer for anything that another client sends; where that has large values, for so
# long.
WAIT_MS_MAX = 100
WAIT_LARGE_MS_MAX = 250
# The polite client's commands are due at this rate, and sent then, whether or not those before are
# answered: each waits for itself alone.
RATE = 500
PATIENCE_SECONDS = 30
VALUE = "v" * 64


class Polite:
    """A client in a process of its own that reads and writes small values at a steady rate."""

    def __init__(self, address, seconds):
        self.answers, answers = multiprocessing.Pipe(duplex=False)
        self.process = multiprocessing.Process(
            target=be_polite, args=(address, seconds, answers), daemon=True)
        self.process.start()
        answers.close()

    def finish(self):
        """Waits in ms, sorted; and how many commands failed."""
        try:
            waits, failed = self.answers.recv()
        except EOFError:
            raise StartError("the polite client ended early") from None
        self.process.join()
        return sorted(waits), failed


def be_polite(address, seconds, answers):
    """Sends on one connection and reads beside that; begins again on another when it is closed."""
    commands = [
        rude.encode("SET", "polite", VALUE), rude.encode("GET", "polite"), rude.encode("PING")]
    waits, failed = [], 0
    begin = time.monotonic()
    dues = [begin + index / RATE for index in range(int(seconds * RATE))]
    while len(waits) < len(dues):
        first = len(waits)
        try:
            with rude.Connection(address, timeout=PATIENCE_SECONDS) as connection:
                sender = threading.Thread(
                    target=send_when_due, args=(connection, commands, dues, first), daemon=True)
                sender.start()
                for due in dues[first:]:
                    failed += not connection.skip()
                    waits.append(1000 * (time.monotonic() - due))
        except OSError:
            failed += 1
            waits.append(1000 * (time.monotonic() - dues[len(waits)]))
    answers.send((waits, failed))


def send_when_due(connection, commands, dues, first):
    try:
        for index in range(first, len(dues)):
            time.sleep(max(0, dues[index] - time.monotonic()))
            connection.send(commands[index % len(commands)])
    except OSError:
        # Whoever reads notices it, too.
        pass


def fairness(programs, runner, report):
    report.title("One polite client beside rude ones")
    bound = (MEMORY_MIB + CLIENT_MEMORY_MIB + REST_MIB) << 20
    report.paragraph(
        f"One node with `memory {MEMORY_MIB}mb`, `client-memory {CLIENT_MEMORY_MIB}mb` and"
        f" `wal-sync 1000`, new for each row. The polite client sends {RATE} small commands a"
        " second, each when it is due. Waits in ms. Resident memory is the most that"
        f" there was, and is to stay within {mebibytes(bound)}.")
    rows = [cells(programs, runner, report, None, bound)]
    rows += [cells(programs, runner, report, name, bound) for name in runner.settings.rude]
    report.table(
        ["rude client", "p50", "p99.9", "longest", "goal", "failed", "memory", "goal"], rows)


def cells(programs, runner, report, name, bound):
    """A row of the table."""
    each = rude.ALL.get(name)
    summary = each.summary if each else "nobody"
    node = programs.start_martlet(
        "Martlet", wal_sync=1000, memory=f"{MEMORY_MIB}mb",
        client_memory=f"{CLIENT_MEMORY_MIB}mb")
    [address], [pid] = node.addresses, node.pids
    try:
        waits, failed = measure(address, name, runner.settings.seconds)
        node.check()
        _, peak = proc.memory_bytes(pid)
        command(address, "PING", timeout=PATIENCE_SECONDS)
    except (StartError, OSError, ValueError) as error:
        say(f"{summary}: {error}")
        report.goal(f"{summary}: the node", "gone", "serves", False)
        return [summary, "", "", "", "", "", "", f"{error}"]
    finally:
        programs.stop(node)
    longest = waits[-1]
    middle, tail = [waits[int(len(waits) * part)] for part in (0.5, 0.999)]
    most = WAIT_LARGE_MS_MAX if each and each.is_large else WAIT_MS_MAX
    say(f"{summary}: longest wait {number(longest)} ms, {mebibytes(peak)}")
    wait_goal = report.goal(
        f"{summary}: longest wait", f"{number(longest)} ms", f"≤ {most} ms", longest <= most)
    memory_goal = report.goal(
        f"{summary}: memory", mebibytes(peak), f"≤ {mebibytes(bound)}", peak <= bound)
    report.record(f"fairness {name or 'nobody'}", {
        "p50_ms": middle, "p99.9_ms": tail, "longest_ms": longest, "failed": failed,
        "resident_bytes_peak": peak})
    return [
        summary, number(middle), number(tail), number(longest), wait_goal, failed, mebibytes(peak),
        memory_goal]


def measure(address, name, seconds):
    """Runs the polite client, and the rude one called `name` around it."""
    if not name:
        return Polite(address, seconds).finish()
    rude.ALL[name].prepare(address)
    other = multiprocessing.Process(target=rude.run, args=(name, address), daemon=True)
    polite = Polite(address, seconds)
    other.start()
    try:
        return polite.finish()
    finally:
        other.kill()
        other.join()
