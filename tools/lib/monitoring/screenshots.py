"""The manual's pictures of the admin page: at rest, in a join, and with a node down."""

import subprocess
import time
from pathlib import Path

from .browser import Browser
from .checks import Failure
from .cluster import Cluster, Node

WIDTH = 1280
KEYS = ["--keys", "4000", "--key-prefix", "user:", "--value-size", "8kb"]
# A low rate makes the join last long enough to be seen.
SETTINGS = {"partitions": 64, "background-rate-max": "1mb", "background-rate-min": "1mb"}
# Enough to fill the charts.
REST_SECONDS = 36


def take_screenshots(cluster: Cluster, browser: Browser, folder: Path) -> None:
    def add(zone: str) -> Node:
        return cluster.add({**SETTINGS, "zone": zone})

    def bench(node: Node, *arguments: str) -> subprocess.Popen[bytes]:
        common = ["--server", f"127.0.0.1:{node.client_port}", "--connections", "8", "--quiet"]
        return cluster.spawn(
            "martlet-bench", [*common, *KEYS, *arguments], cluster.directory / "bench.log")

    def save(name: str, theme: str, last_section: str) -> None:
        browser.set_system_theme(theme)
        path = folder / f"dashboard-{name}.png"
        subprocess.run(
            ["pngquant", "--force", "--strip", "--nofs", "--output", path, "128", "-"],
            input=browser.screenshot(WIDTH, last_section), check=True)
        print(path)

    nodes = [add(zone) for zone in ("eu-west-1a", "eu-west-1b", "eu-west-1c", "eu-west-1a")]
    if bench(nodes[0], "load").wait() != 0:
        raise Failure("martlet-bench could not load the keys")
    nodes[0].send(*(["DEL", f"user:{index:012}"] for index in range(100, 140)))
    for node, rate in zip(nodes, (30, 22, 25, 20)):
        bench(node, "--rate", str(rate), "--duration", "3600", "b")
    browser.set_width(WIDTH)
    browser.open(nodes[0].page_url)
    time.sleep(REST_SECONDS)
    browser.explain("user:000000001042")
    browser.wait_for("#explanation", "Replicas agree")
    browser.wait_for("h1", "All 4 nodes are up")
    save("rest", "light", "#explanation")

    nodes.append(add("eu-west-1b"))
    browser.wait_for("#plan", r"Running.* [4-9]\d% Time left about")
    save("join", "light", "#requests")

    browser.wait_for("h1", "All 5 nodes are up")
    nodes[2].kill()
    browser.wait_for("#warnings", "Node 3 is down")
    time.sleep(12)
    save("node-down", "dark", "#maintenance")
