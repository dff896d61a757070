"""Clients that know what every key must hold, and stop using a node before it is restarted."""

import collections
import random
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from harness.checks import Failure, expect
from harness.nodes import Node
from harness.resp import Connection

KEYS_PER_CLIENT = 100
ACCOUNTS = [f"bank:{number}" for number in range(8)]
QUEUE = "jobs"
TRANSFER = """
    local from, to = redis.call('get', KEYS[1]) or 0, redis.call('get', KEYS[2]) or 0
    redis.call('mset', KEYS[1], from - 7, KEYS[2], to + 7)"""
AVAILABLE_PREFIX = "available:"
TAKE_TICKET = """
    local ticket = (redis.call('get', KEYS[1]) or 0) + 1
    redis.call('set', KEYS[1], ticket)
    return ticket"""


class Client(threading.Thread):
    """Sends one request at a time to one node, on keys that no other client uses."""

    def __init__(self, node: Node, number: int, interval: float) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.values: dict[str, bytes | None] = {}
        self.requests = 0
        self.failure: str | None = None
        self.is_stopped = False
        # Held during a request, and by whoever restarts the node.
        self.lock = threading.Lock()
        self.connection: Connection | None = None
        self._number = number
        self._interval = interval
        self._random = random.Random(number)

    def run(self) -> None:
        while not self.is_stopped and self.failure is None:
            with self.lock:
                try:
                    self.connection = self.connection or self.node.connect()
                    self._request(self.connection)
                except (Failure, OSError) as error:
                    self.failure = f"a request at {self.node.name} failed: {error}"
            self.requests += 1
            time.sleep(self._interval)

    def _request(self, connection: Connection) -> None:
        index = self._random.randrange(KEYS_PER_CLIENT)
        key = f"{self._number}:{index}"
        before = self.values.get(key)
        action = self._random.random()
        if action < 0.35:
            expect(f"GET {key}", connection.call("GET", key), before)
        elif index % 4 == 0:
            count = int(before or 0) + 1
            expect(f"INCR {key}", connection.call("INCR", key), count)
            self.values[key] = b"%d" % count
        elif action < 0.45:
            expect(f"DEL {key}", connection.call("DEL", key), int(before is not None))
            self.values[key] = None
        else:
            # Some keys are written once, so that no later write can hide their loss.
            key = f"{key}:{self.requests}" if action > 0.9 else key
            value = b"%d" % self.requests + b"." * self._random.randrange(200)
            connection.call("SET", key, value)
            self.values[key] = value


class Teller(Client):
    """Moves money between accounts that all tellers share, and checks their total."""

    def _request(self, connection: Connection) -> None:
        source, target = self._random.sample(ACCOUNTS, 2)
        if self.requests % 2:
            connection.call("EVAL", TRANSFER, "2", source, target)
        else:
            connection.call("MULTI")
            connection.call("DECRBY", source, 7)
            connection.call("INCRBY", target, 7)
            connection.call("EXEC")
        balances = connection.call("MGET", *ACCOUNTS)
        if not isinstance(balances, list):
            raise Failure(f"MGET replied {balances!r}")
        expect("the total", sum(int(each) for each in balances if isinstance(each, bytes)), 0)


class Worker(Client):
    """Pushes jobs to a queue that all workers share, and pops jobs from it."""

    def __init__(self, node: Node, number: int, interval: float) -> None:
        super().__init__(node, number, interval)
        self.pushed: list[bytes] = []
        self.popped: list[bytes] = []

    def _request(self, connection: Connection) -> None:
        action = self._random.random()
        if action < 0.5:
            job = b"%d:%d" % (self._number, self.requests)
            connection.call("LPUSH", QUEUE, job)
            self.pushed.append(job)
        elif action < 0.75:
            if job := connection.call("RPOP", QUEUE):
                self.popped.append(job)
        elif reply := connection.call("BRPOP", QUEUE, "0.1"):
            self.popped.append(reply[1])


class TicketTaker(Client):
    """Draws numbers from an `available` key that all takers share, and sends blocks."""

    def __init__(self, node: Node, number: int, interval: float) -> None:
        super().__init__(node, number, interval)
        self.key = f"{AVAILABLE_PREFIX}0"
        self.tickets: list[object] = []

    def _request(self, connection: Connection) -> None:
        if self.requests % 2:
            self.tickets.append(connection.call("EVAL", TAKE_TICKET, "1", self.key))
        else:
            # Release 0.4.0 isolates such a block only from its own node's clients.
            own = f"{self.key}:{self._number}"
            connection.call("MULTI")
            connection.call("SET", own, self.requests)
            connection.call("GET", own)
            expect("a block", connection.call("EXEC")[1], b"%d" % self.requests)


class Load:
    def __init__(self, cluster: list[Node], clients_per_node: int, rate: int) -> None:
        """`rate` is the most requests per second of the clients that have keys of their own."""
        nodes = cluster * clients_per_node
        interval = len(nodes) / rate
        self.clients = [Client(node, i, interval) for i, node in enumerate(nodes)]
        for kind in (Teller, Worker, TicketTaker):
            self.clients += [kind(node, i, interval) for i, node in enumerate(cluster)]
        for client in self.clients:
            client.start()

    @property
    def requests(self) -> int:
        return sum(client.requests for client in self.clients)

    @contextmanager
    def avoiding(self, *nodes: Node) -> Iterator[None]:
        """Takes nodes out of service, as a load balancer would."""
        clients = [client for client in self.clients if client.node in nodes]
        for client in clients:
            client.lock.acquire()
            if client.connection:
                client.connection.close()
            client.connection = None
        try:
            yield
        finally:
            for client in clients:
                client.lock.release()

    def count_tickets(self, seconds: float) -> int:
        """Checks that scripts on a new `available` key are isolated. All nodes must stay up."""
        takers = [client for client in self.clients if isinstance(client, TicketTaker)]
        key = f"{AVAILABLE_PREFIX}{self.requests}"
        for taker in takers:
            with taker.lock:
                taker.key, taker.tickets = key, []
        time.sleep(seconds)
        tickets = collections.Counter(ticket for taker in takers for ticket in list(taker.tickets))
        expect("repeated tickets", [each for each, count in tickets.items() if count > 1], [])
        return len(tickets)

    def check(self) -> None:
        for client in self.clients:
            if client.failure:
                raise Failure(client.failure)

    def stop(self) -> None:
        for client in self.clients:
            client.is_stopped = True
        for client in self.clients:
            client.join()
        self.check()

    def verify(self, node: Node) -> int:
        """Reads every key at a node while no client runs, and returns how many there are."""
        values = {key: value for client in self.clients for key, value in client.values.items()}
        with node.connect() as connection:
            for key, value in values.items():
                expect(f"GET {key} at {node.name}", connection.call("GET", key), value)
        return len(values)

    def verify_queue(self, node: Node) -> int:
        """Checks while no client runs that each job is either popped or queued, and only once.

        Returns the number of jobs.
        """
        workers = [client for client in self.clients if isinstance(client, Worker)]
        pushed = collections.Counter(job for worker in workers for job in worker.pushed)
        found = collections.Counter(job for worker in workers for job in worker.popped)
        found.update(node.call("LRANGE", QUEUE, 0, -1))
        expect(f"lost jobs at {node.name}", list(pushed - found)[:20], [])
        expect(f"repeated jobs at {node.name}", list(found - pushed)[:20], [])
        return len(pushed)
