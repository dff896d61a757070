"""The manual's pictures of the admin page: at rest, in a join, and with a node down."""

import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

from harness.nodes import Node
from harness.programs import Process

from .browser import Browser
from .cluster import Cluster

WIDTH = 1280
KEYS = ["--keys", "4000", "--key-prefix", "user:", "--value-size", "8kb"]
# A low rate makes the join last long enough to be seen.
SETTINGS = {"background-rate-max": "1mb", "background-rate-min": "1mb"}
# Enough to fill the charts.
REST_SECONDS = 36


def take_screenshots(cluster: Cluster, browser: Browser, folder: Path, stack: ExitStack) -> None:
    """The load generators run until `stack` is closed."""

    def add(zone: str) -> Node:
        return cluster.grow(**SETTINGS, zone=zone)

    def bench(node: Node, *arguments: str) -> Process:
        line = [cluster.binaries / "martlet-bench", "--server", node.address, "--connections", 8]
        line += ["--quiet", *KEYS, *arguments]
        return stack.enter_context(Process(line, cluster.folder / "bench.log", node.credentials))

    def save(name: str, theme: str, last_section: str) -> None:
        browser.set_system_theme(theme)
        path = folder / f"dashboard-{name}.png"
        subprocess.run(
            ["pngquant", "--force", "--strip", "--nofs", "--output", path, "128", "-"],
            input=browser.screenshot(WIDTH, last_section), check=True)
        print(path)

    nodes = [add(zone) for zone in ("eu-west-1a", "eu-west-1b", "eu-west-1c", "eu-west-1a")]
    bench(nodes[0], "load").expect_exit(0)
    for index in range(100, 140):
        nodes[0].call("DEL", f"user:{index:012}")
    for node, rate in zip(nodes, (30, 22, 25, 20)):
        bench(node, "--rate", str(rate), "--duration", "3600", "b")
    browser.set_width(WIDTH)
    browser.open(cluster.page_url)
    time.sleep(REST_SECONDS)
    browser.explain("user:000000001042")
    browser.expect("#explanation", "Replicas agree")
    browser.expect("h1", "All 4 nodes are up")
    save("rest", "light", "#explanation")

    nodes.append(add("eu-west-1b"))
    browser.expect("#plan", r"Running.* [4-9]\d% Time left about")
    save("join", "light", "#requests")

    browser.expect("h1", "All 5 nodes are up")
    nodes[2].kill()
    browser.expect("#warnings", "Node 3 is down")
    time.sleep(12)
    save("node-down", "dark", "#maintenance")
