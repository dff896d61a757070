"""The server accepts the load that trains a packaged build, which takes too long to make here."""

import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from harness import suites
from harness.nodes import Nodes

from benchmark import servers, training, transactions


class TrainingTests(unittest.TestCase):
    binaries: Path

    @mock.patch.object(transactions, "KEYS", 100)
    @mock.patch.object(training, "SECONDS_PER_WORKLOAD", 0)
    def test_the_load_can_be_repeated_on_one_cluster(self):
        requests = [each.requests() for each in training.WORKLOADS]
        with tempfile.TemporaryDirectory() as folder, Nodes(Path(folder), self.binaries) as nodes:
            node = nodes.start(wal_sync=1000)
            system = servers.System("node", [("127.0.0.1", node.port)], [node.process])
            for _ in range(2):
                training.serve_clients(system, requests)
            self.assertEqual(node.call("FT._LIST"), [])


if __name__ == "__main__":
    TrainingTests.binaries = Path(sys.argv.pop(1))
    suites.main("python3 -m benchmark.test_training PROGRAMS")
