"""Follows a cluster through a join and a failure, and checks what the admin page shows."""

import contextlib
import json
import re
import urllib.parse

from harness.checks import Failure, ReplyError, expect
from harness.nodes import Node
from harness.waiting import wait_for

from .browser import Browser
from .cluster import Cluster

# Markup, quotes and a right-to-left override. Short enough for a zone.
HOSTILE = "<img src=x onerror=alert(1)>\"'&amp;\u202e"
PARTITIONS = 64
SETTINGS: dict[str, object] = {
    "partitions": PARTITIONS, "rebalance": "manual", "probe-period-ms": 200}

# Runs before the page's own scripts. The page refreshes five times as often, and a check can set
# `rewrite` to change responses, for states that would take too long to bring about.
HOOKS = """{
  const { setTimeout, fetch } = window;
  window.setTimeout = (work, ms) => setTimeout(work, ms / 5);
  window.fetch = async (url, options) => {
    const response = await fetch(url, options);
    if (!window.rewrite || !response.ok) return response;
    const body = await response.json();
    return window.rewrite?.(url.pathname, body) ?? Response.json(body);
  };
}"""


def test_page(cluster: Cluster, browser: Browser) -> None:
    for zone in ("a", HOSTILE, "c"):
        cluster.grow(**SETTINGS, zone=zone)
    browser.call("Page.addScriptToEvaluateOnNewDocument", source=HOOKS)
    browser.set_width(1280)
    browser.open(cluster.page_url)
    for check in (
        at_rest, charts_cover_the_cluster, rates_and_percentiles, explain, keys, themes,
        narrow_window, rare_warnings, join_with_a_node_down, outage,
    ):
        check(cluster, browser)
        expect(f"console messages in {check.__name__}", browser.problems, [])
        expect(
            f"elements made from user text in {check.__name__}",
            browser.evaluate("document.querySelectorAll('main img, main script').length"), 0)
        print(f"ok: the page, {check.__name__.replace('_', ' ')}")
    urls = map(urllib.parse.urlsplit, browser.requests)
    expect(
        "origins that were requested", {(url.scheme, url.hostname, url.port) for url in urls},
        {("http", "127.0.0.1", cluster.members[0].admin_port)})


def row(number: int) -> str:
    return f"#nodes [data-node='{number}']"


def write(node: Node, *command: str | bytes) -> None:
    wait_for(f"{command} to succeed", lambda: node.call(*command) == b"OK")


def at_rest(cluster: Cluster, browser: Browser) -> None:
    browser.expect("h1", "^All 3 nodes are up$")
    browser.expect("#freshness", "^Live$")
    # The disk that this test runs on may really be almost full.
    browser.expect("#warnings li:not([data-kind=disk_filling]), #plan", "^$")
    build = cluster.members[0].get("/v1/status")["node"]
    for number in (1, 2, 3):
        browser.expect(
            row(number),
            rf"Up up \d.* {PARTITIONS} first in .*\d+% .*B free "
            + re.escape(f"{build['version']} {build['commit']}"))
    browser.expect(row(2), re.escape(HOSTILE))
    browser.expect("#repair", r"Repair age \d+ s on node \d")
    # The middle of each sector in the outer band lies in the path of the first replica.
    outer_band = f"""Array.from({{ length: {PARTITIONS} }}, (_, partition) => {{
      const angle = 2 * Math.PI * (partition + 0.5) / {PARTITIONS};
      const point = new DOMPoint(122 * Math.sin(angle), -122 * Math.cos(angle));
      return [...document.querySelectorAll("#ring .arcs")]
        .filter(path => path.isPointInFill(point)).map(path => Number(path.dataset.node));
    }})"""
    owners = [replicas[:1] for replicas in cluster.members[0].get("/v1/ring")["table"]]
    expect("the ring grouped by owner", browser.evaluate(outer_band), sorted(owners))
    browser.choose("order", "slot")
    expect("the ring in slot order", browser.evaluate(outer_band), owners)


def charts_cover_the_cluster(cluster: Cluster, browser: Browser) -> None:
    def shows_traffic() -> object:
        with cluster.members[2].connect() as connection:
            connection.call("SET", "text", "a")
            for _ in range(5):
                with contextlib.suppress(ReplyError):
                    connection.call("INCR", "text")
        return re.search(
            r"Node 3: (?!0 )\d.*Errors .*% of requests .*ERR: .*Latency [\d.]+ [µm]?s",
            browser.text(".chart"))

    wait_for("traffic of node 3", shows_traffic, details=lambda: browser.text(".chart"))
    browser.choose("scope", "2")
    browser.expect(".chart", r"^Requests 0 per second .*Node 2: 0 Errors 0 .*No errors Latency –")
    browser.choose("scope", "")
    wait_for("the deletion", lambda: cluster.members[1].call("DEL", "text") is not None)
    browser.expect("#tombstones", "Tombstones 3 on all replicas")


def rates_and_percentiles(_: Cluster, browser: Browser) -> None:
    points = browser.evaluate("""import("/dashboard/history.js").then(({ History }) => {
      const history = new History();
      const record = (readMs, started_at_ms, uptime_ms, commands, latency_us) => history.record({
        readMs,
        reporting: [{
          number: 1, statistics: { started_at_ms, uptime_ms, commands, latency_us, errors: {} },
        }],
      });
      record(2000, 1, 1000, 50, [[8, 10, 50]]);
      record(4000, 1, 3000, 250, [[8, 10, 50], [100, 200, 100], [1000, 2000, 100]]);
      // After a restart the counters say nothing about the time since the last reading.
      record(6000, 2, 4000, 900, [[8, 10, 900]]);
      record(8000, 2, 6000, 920, [[8, 10, 920]]);
      record(10000, 2, 8000, 920, [[8, 10, 920]]);
      return history.points(0, 1000).map(({ ms, followsGap, traffic }) =>
        [ms, followsGap, traffic.requests.get(1), traffic.quantile(0.25), traffic.quantile(0.75)]);
    })""")
    expect(
        "points of the charts", points,
        [[4000, True, 100, 150, 1500], [8000, True, 10, 8.5, 9.5], [10000, False, 0, None, None]])


def explain(cluster: Cluster, browser: Browser) -> None:
    key = HOSTILE + " +%41#é"
    cluster.members[0].fetch("PUT", "/v1/keyspaces?prefix=%3Cimg%20", {"w": 2})
    write(cluster.members[0], "SET", key, "12345")
    browser.explain(key)
    browser.expect(
        "#explanation", rf"^{re.escape(key)} Replicas agree.*Keyspace <img (.* string 5 B){{3}}")
    write(cluster.members[0], "SET", b"\xff\0", "123")
    browser.explain("ff 00", is_hex=True)
    browser.expect("#explanation", "hexadecimal ff00 .* string 3 B")
    browser.explain("f", is_hex=True)
    browser.expect("#explanation", "cannot be explained A hexadecimal key needs")
    browser.explain("absent" * 50)
    browser.expect("#explanation", "No such key")


def keys(cluster: Cluster, browser: Browser) -> None:
    name = "<img src=x>:hot"
    write(cluster.members[1], "SET", name, "1")

    def is_shown() -> object:
        with cluster.members[1].connect() as connection:
            for _ in range(200):
                connection.call("GET", name)
        return re.search(rf"Most read Key Database Rate {name} 0 ", browser.text("#hot-keys"))

    wait_for("a hot key", is_shown, details=lambda: browser.text("#hot-keys"))
    browser.evaluate("document.getElementById('usage-form').requestSubmit()")
    browser.expect("#usage", r"^3 keys, .* <img src=x>: 1 ")


def themes(_: Cluster, browser: Browser) -> None:
    def is_dark() -> bool:
        colour = browser.evaluate("getComputedStyle(document.body).backgroundColor")
        return all(int(part) < 64 for part in re.findall(r"\d+", colour))

    for theme in ("light", "dark"):
        browser.set_system_theme(theme)
        expect(f"dark background on a {theme} system", is_dark(), theme == "dark")
    browser.choose("theme", "light")
    expect("dark background after choosing the light theme", is_dark(), False)


def narrow_window(_: Cluster, browser: Browser) -> None:
    browser.set_width(360)
    expect("page width", browser.evaluate("document.documentElement.scrollWidth"), 360)
    browser.set_width(1280)


def rare_warnings(_: Cluster, browser: Browser) -> None:
    browser.evaluate(f"const hostile = {json.dumps(HOSTILE)};" + """
      window.rewrite = (path, body) => {
        if (path === "/v1/status") {
          body.members[0].client_address = hostile;
          body.problems = [
            { kind: "disk", severity: "critical", nodes: [3], message: hostile, remedy: "free it" },
            { kind: "repair", severity: "warning", nodes: [2], message: "late", remedy: hostile },
          ];
          body.events = [{ message: hostile, at_ms: 0 }];
        }
        if (path === "/v1/transfers") {
          body.plan = {
            number: 9, state: "running", changes: [hostile], moves: 40, moves_left: 10,
            seconds_left: 130, bytes_left: 5 << 20, bytes_per_second: 40 << 10,
          };
          body.waits = [{ blocking: false, message: "the rate is limited", remedy: hostile }];
        }
      };""")
    hostile = re.escape(HOSTILE)
    browser.expect("#warnings", rf"^{hostile} Free it\. Late {hostile}")
    browser.expect("#repair .toned.warning", r"^\d")
    browser.expect("#events", f"{hostile} .*19(69|70)")
    browser.expect(
        "#plan",
        f"^Plan 9 Running {hostile} 75% Time left about 2 min 10 s Replicas moved 30 of 40 "
        f"Left to copy 5 MiB Rate 40 KiB/s.*The rate is limited.*{hostile}")
    browser.evaluate("window.rewrite = undefined")
    browser.expect("h1", "^All 3 nodes are up$")


def join_with_a_node_down(cluster: Cluster, browser: Browser) -> None:
    first, _, third = cluster.members
    cluster.grow(**SETTINGS, zone="d")
    browser.expect("h1", "^Node 4 is joining$")
    browser.expect(row(4), r"Joining .* 0 → \d+")
    browser.expect("#plan", "Staged Node 4 joins 0%.*martletctl commit")

    third.kill()
    browser.expect("h1", "^3 of 4 nodes are up$")
    browser.expect("#warnings li:first-child", "^Node 3 is down .*forget --plan 3")
    browser.expect(row(3), "Down seen .* ago.*B free")
    browser.expect("#coverage", "No current data from node 3")
    expect(
        "hatched nodes in the ring",
        browser.evaluate("[...document.querySelectorAll('.arcs.down')].map(p => p.dataset.node)"),
        ["3"])
    write(cluster.members[1], "SET", "missed", "a")
    browser.expect("#hints", r"Hints [1-9]\d* pending .* For node 3")
    browser.explain("missed")
    browser.expect("#explanation", r"Not all replicas responded.*Hint on node \d for node 3")

    def commit() -> bool:
        try:
            first.post("/v1/commit", {})
        except ReplyError:
            # Node 3 may have been the leader.
            return bool(first.get("/v1/status")["cluster"]["plan"] == "running")
        return True

    wait_for("the plan to be committed", commit)
    browser.expect("#plan", "Waiting Node 4 joins.*What it waits for.*[Nn]ode 3")
    browser.expect("#ring-legend", "Moving")

    third.start()
    browser.expect("h1", "^All 4 nodes are up$")
    browser.expect("#hints", "Hints 0 pending")
    browser.expect("#warnings li[data-kind=down], #plan", "^$")
    browser.expect("#events", "Node 3 is back")


def outage(cluster: Cluster, browser: Browser) -> None:
    first, second = cluster.members[:2]
    first.kill()
    browser.expect("h1", "^Node 1 is not responding$")
    browser.expect("#outage", rf"The data below is from .*127\.0\.0\.1:{second.admin_port}")
    browser.expect("#freshness", "^Stale for")
    first.start()
    browser.expect("h1", "^All 4 nodes are up$")
    browser.expect("#freshness, #outage", "^Live$")
    if not browser.problems:
        raise Failure("failed requests left no console messages: these are not being collected")
    browser.problems = [
        each for each in browser.problems if not each.startswith("Failed to load resource")]

    browser.evaluate(
        "window.rewrite = () => Response.json({ error: 'wrong password' }, { status: 401 })")
    browser.expect("h1, #outage", "^Sign in again .*Wrong password. Reload the page")
