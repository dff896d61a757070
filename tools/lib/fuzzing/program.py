"""The command line of tools/fuzz."""

import argparse
import contextlib
import math
import multiprocessing
import random
import shutil
import signal
import socket
import sys
import tempfile
import time
from pathlib import Path

from benchmark.proc import memory_bytes
from harness.checks import Failure
from harness.nodes import Nodes, wait_until_healthy
from harness.ports import HOST
from harness.programs import build
from harness.resp import encode

from .client import Client, read_answer
from .words import KEYS, Table

MIB = 1 << 20
MEMORY = {"memory": 256 * MIB, "client_memory": 256 * MIB}


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.exit(2, f"{self.prog}: {message} (see {self.prog} --help)\n")


def parse(arguments):
    parser = Parser(
        prog="tools/fuzz",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Starts a node of Martlet, optimised, and sends it whole sessions: every command "
        "that\nit has, arguments from the edges, keys in every state, pipelines of any depth,\n"
        "damaged bytes. It must not end, must answer a bystander, and must keep to its memory.",
        epilog="Exit status: 0 it lived, 1 it did not, 2 wrong usage.")
    parser.add_argument(
        "--seconds", type=float, help="how long (60, or until there were so many commands)")
    parser.add_argument(
        "--commands", type=int, default=sys.maxsize, metavar="COUNT", help="end after at least so many")
    parser.add_argument("--seed", type=int, help="what is drawn (by chance, and printed)")
    parser.add_argument("--clients", type=int, default=4, metavar="COUNT", help="at once (4)")
    parser.add_argument("--nodes", type=int, default=1, metavar="COUNT", help="a cluster (1)")
    parser.add_argument(
        "--patience", type=float, default=20, metavar="SECONDS",
        help="an answer that takes longer is none (20)")
    parser.add_argument(
        "--value-max", type=int, default=1 << 20, metavar="BYTES", help="of the node (1 MiB)")
    parser.add_argument(
        "--without", nargs="+", default=[], metavar="COMMAND",
        help="leave these out, to get past what is known already")
    parser.add_argument(
        "--program", type=Path, metavar="FILE", help="use this martlet instead of building one")
    parser.add_argument(
        "--replay", type=Path, nargs="+", metavar="FILE",
        help="send what was kept of a run that failed, each file on its own connection")
    options = parser.parse_args(arguments)
    if options.seed is None:
        options.seed = random.SystemRandom().randrange(1 << 32)
    if options.seconds is None:
        options.seconds = 60 if options.commands == sys.maxsize else math.inf
    for name in ("seconds", "commands", "clients", "nodes", "patience"):
        if not getattr(options, name) > 0:
            parser.error(f"'--{name}' must be more than 0")
    for path in [options.program, *(options.replay or [])]:
        if path and not path.is_file():
            parser.error(f"there is no file {path}")
    return options


def main(arguments):
    options = parse(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        program = options.program or build("martlet") / "martlet"
        with tempfile.TemporaryDirectory(prefix="martlet-fuzz-") as directory:
            return run(options, program.resolve(), Path(directory))
    except (Failure, OSError) as error:
        print(f"tools/fuzz: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("tools/fuzz: interrupted", file=sys.stderr)
        return 1


def run(options, program, directory):
    settings = {**MEMORY, "value_max": options.value_max, "wal_sync": 1000}
    with Nodes(directory, program.parent, settings) as group:
        nodes = [group.add() for _ in range(options.nodes)]
        for node in nodes:
            node.program = program
            node.start(**{} if node is nodes[0] else {"join": nodes[0].peer_address})
        wait_until_healthy(nodes)
        return fuzz(Bystander(nodes, options), options, directory)


def fuzz(bystander, options, directory):
    try:
        if options.replay:
            replay(bystander, options)
        else:
            soak(bystander, options, directory)
        return 0
    except Failure as error:
        print(f"tools/fuzz: {error}", file=sys.stderr)
        keep(directory, options)
        return 1


def keep(directory, options):
    """Leaves what was sent last, and the logs, where somebody can look at them."""
    kept = Path(tempfile.mkdtemp(prefix="martlet-fuzz-kept-"))
    for path in [*directory.glob("sent.*"), *directory.glob("*/log")]:
        shutil.copy(path, kept / "-".join(path.relative_to(directory).parts))
    print(
        f"what was sent last, and the logs: {kept}\n"
        f"again: tools/fuzz --seed {options.seed}, or tools/fuzz --replay {kept}/sent.*",
        file=sys.stderr)


class Bystander:
    """Watches the nodes that are tested, and wants nothing but short answers from the first."""

    def __init__(self, nodes, options):
        self.options = options
        self.nodes = nodes
        self.address = (HOST, nodes[0].port)
        self.connection = None
        self.longest = 0

    def ask(self, *words):
        """The bystander may be disconnected by others, as any client may, but finds the node."""
        started = time.monotonic()
        while time.monotonic() < started + self.options.patience:
            self.check_processes()
            try:
                if self.connection is None:
                    self.connection = socket.create_connection(
                        self.address, self.options.patience)
                asked = time.monotonic()
                self.connection.sendall(encode(*words))
                with self.connection.makefile("rb") as stream:
                    reply = read_answer(stream)
                self.longest = max(self.longest, time.monotonic() - asked)
                return reply
            except TimeoutError:
                break
            except OSError:
                self.connection = None
                time.sleep(0.01)
        raise Failure(f"hangs: no answer for {self.options.patience:g} s")

    def check_processes(self):
        for process in self.processes:
            if process.poll() is not None:
                lines = process.log.read_text(errors="replace").strip().splitlines()
                crash = [index for index, line in enumerate(lines) if "crashed:" in line]
                start = crash[0] if crash else max(0, len(lines) - 15)
                raise Failure("\n".join(
                    [f"ended with status {process.returncode}:", *lines[start:start + 15]]))

    def check(self):
        self.ask(b"PING")
        for process in self.processes:
            with contextlib.suppress(FileNotFoundError):
                now, _ = memory_bytes(process.pid)
                most = sum(MEMORY.values()) + 128 * MIB
                if now > most:
                    raise Failure(f"holds {now // MIB} MiB, and should at most {most // MIB}")

    def check_records(self):
        """What was written can be read by a node that knows nothing but its disk."""
        for node in self.nodes:
            node.stop()
            node.launch()
        wait_until_healthy(self.nodes)
        self.connection = None
        for key in KEYS:
            self.ask(b"DGET", key)
        for node in self.nodes:
            count = node.metric("martlet_corrupt_records_total")
            if count:
                raise Failure(f"{count:g} records cannot be read after a restart")

    @property
    def processes(self):
        return [node.process for node in self.nodes]

    @property
    def memory(self):
        return max(memory_bytes(process.pid)[0] for process in self.processes)


def soak(bystander, options, directory):
    print(f"seed {options.seed}", flush=True)
    table = Table(bystander.ask(b"COMMAND"), options.without)
    count = multiprocessing.Value("q", 0)
    started = time.monotonic()
    deadline = started + options.seconds
    clients = []
    for index in range(options.clients):
        address = (HOST, bystander.nodes[index % len(bystander.nodes)].port)
        client = Client(address, table, options, index, count, directory)
        clients.append(multiprocessing.Process(target=client.run, args=(deadline,), daemon=True))
    for client in clients:
        client.start()
    levels = []
    try:
        while any(client.is_alive() for client in clients):
            bystander.check()
            levels.append(bystander.memory)
            if any(client.exitcode for client in clients):
                raise Failure("a client was not answered")
            time.sleep(0.1)
    finally:
        for client in clients:
            client.terminate()
    bystander.check()
    check_growth(levels)
    bystander.check_records()
    seconds = time.monotonic() - started
    print(
        f"{count.value} commands in {seconds:.0f} s, {len(table.rows)} kinds; the bystander waited "
        f"{1000 * bystander.longest:.0f} ms at most; memory {max(levels) // MIB} MiB at most")


def check_growth(levels):
    """The last quarter holds no more than the second did, but for what chance does."""
    quarter = len(levels) // 4
    if quarter < 100:
        return
    before, after = max(levels[quarter:2 * quarter]), max(levels[-quarter:])
    if after > before + max(before // 4, 64 * MIB):
        raise Failure(f"grows: from {before // MIB} MiB to {after // MIB}")


def replay(bystander, options):
    connections = []
    for path in options.replay:
        connection = socket.create_connection(bystander.address, options.patience)
        connection.setblocking(False)
        connections.append([connection, memoryview(path.read_bytes())])
    deadline = time.monotonic() + options.seconds
    while connections and time.monotonic() < deadline:
        for each in list(connections):
            with contextlib.suppress(BlockingIOError):
                try:
                    if each[1]:
                        each[1] = each[1][each[0].send(each[1][:1 << 18]):]
                    if not each[0].recv(1 << 20):
                        connections.remove(each)
                except ConnectionError:
                    connections.remove(each)
        bystander.check()
        if not any(rest for _, rest in connections):
            break
    time.sleep(1)
    bystander.check()
    print("it lived")
