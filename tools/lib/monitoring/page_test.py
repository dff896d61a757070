"""Follows a cluster through a join and a failure, and checks what the admin page shows."""

import json
import re
import urllib.parse

from .browser import Browser
from .checks import Failure, expect_equal, wait_until
from .cluster import Cluster, Node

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
        cluster.add({**SETTINGS, "zone": zone})
    browser.call("Page.addScriptToEvaluateOnNewDocument", source=HOOKS)
    browser.set_width(1280)
    browser.open(cluster.nodes[0].page_url)
    for check in (
        at_rest, charts_cover_the_cluster, rates_and_percentiles, explain, keys, themes,
        narrow_window, rare_warnings, join_with_a_node_down, outage,
    ):
        check(cluster, browser)
        expect_equal(browser.problems, [], f"console messages in {check.__name__}")
        expect_equal(
            browser.evaluate("document.querySelectorAll('main img, main script').length"), 0,
            f"elements made from user text in {check.__name__}")
        print(f"ok: the page, {check.__name__.replace('_', ' ')}")
    urls = map(urllib.parse.urlsplit, browser.requests)
    expect_equal(
        {(url.scheme, url.hostname, url.port) for url in urls},
        {("http", "127.0.0.1", cluster.nodes[0].admin_port)}, "origins that were requested")


def row(number: int) -> str:
    return f"#nodes [data-node='{number}']"


def write(node: Node, *command: str | bytes) -> None:
    wait_until(lambda: node.send(command) == [b"+OK"], lambda: f"{command} is refused")


def at_rest(cluster: Cluster, browser: Browser) -> None:
    browser.wait_for("h1", "^All 3 nodes are up$")
    browser.wait_for("#freshness", "^Live$")
    # The disk that this test runs on may really be almost full.
    browser.wait_for("#warnings li:not([data-kind=disk]), #plan", "^$")
    build = cluster.nodes[0].get("/v1/status")["node"]
    for number in (1, 2, 3):
        browser.wait_for(
            row(number),
            rf"Up up \d.* {PARTITIONS} first in .*\d+% .*B free "
            + re.escape(f"{build['version']} {build['commit']}"))
    browser.wait_for(row(2), re.escape(HOSTILE))
    browser.wait_for("#repair", r"Repair age \d+ s on node \d")
    # The middle of each sector in the outer band lies in the path of the first replica.
    outer_band = f"""Array.from({{ length: {PARTITIONS} }}, (_, partition) => {{
      const angle = 2 * Math.PI * (partition + 0.5) / {PARTITIONS};
      const point = new DOMPoint(122 * Math.sin(angle), -122 * Math.cos(angle));
      return [...document.querySelectorAll("#ring .arcs")]
        .filter(path => path.isPointInFill(point)).map(path => Number(path.dataset.node));
    }})"""
    owners = [replicas[:1] for replicas in cluster.nodes[0].get("/v1/ring")["table"]]
    expect_equal(browser.evaluate(outer_band), sorted(owners), "the ring grouped by owner")
    browser.choose("order", "slot")
    expect_equal(browser.evaluate(outer_band), owners, "the ring in slot order")


def charts_cover_the_cluster(cluster: Cluster, browser: Browser) -> None:
    def shows_traffic() -> object:
        cluster.nodes[2].send(["SET", "text", "a"], *[["INCR", "text"]] * 5)
        return re.search(
            r"Node 3: (?!0 )\d.*Errors .*% of requests .*ERR: .*Latency [\d.]+ [µm]?s",
            browser.text(".chart"))

    wait_until(shows_traffic, lambda: f"no traffic of node 3 in {browser.text('.chart')!r}")
    browser.choose("scope", "2")
    browser.wait_for(".chart", r"^Requests 0 per second .*Node 2: 0 Errors 0 .*No errors Latency –")
    browser.choose("scope", "")
    cluster.nodes[1].send(["DEL", "text"])
    browser.wait_for("#tombstones", "Tombstones 3 on all replicas")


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
    expect_equal(
        points,
        [[4000, True, 100, 150, 1500], [8000, True, 10, 8.5, 9.5], [10000, False, 0, None, None]],
        "points of the charts")


def explain(cluster: Cluster, browser: Browser) -> None:
    key = HOSTILE + " +%41#é"
    cluster.nodes[0].request("/v1/keyspaces?prefix=%3Cimg%20", "PUT", {"w": 3})
    write(cluster.nodes[0], "SET", key, "12345")
    browser.explain(key)
    browser.wait_for(
        "#explanation", rf"^{re.escape(key)} Replicas agree.*Keyspace <img (.* string 5 B){{3}}")
    write(cluster.nodes[0], "SET", b"\xff\0", "123")
    browser.explain("ff 00", is_hex=True)
    browser.wait_for("#explanation", "hexadecimal ff00 .* string 3 B")
    browser.explain("f", is_hex=True)
    browser.wait_for("#explanation", "cannot be explained A hexadecimal key needs")
    browser.explain("absent" * 50)
    browser.wait_for("#explanation", "No such key")


def keys(cluster: Cluster, browser: Browser) -> None:
    name = "<img src=x>:hot"
    write(cluster.nodes[1], "SET", name, "1")

    def is_shown() -> object:
        cluster.nodes[1].send(*[["GET", name]] * 200)
        return re.search(rf"Most read Key Database Rate {name} 0 ", browser.text("#hot-keys"))

    wait_until(is_shown, lambda: f"no hot key in {browser.text('#hot-keys')!r}")
    browser.evaluate("document.getElementById('usage-form').requestSubmit()")
    browser.wait_for("#usage", r"^3 keys, .* <img src=x>: 1 ")


def themes(_: Cluster, browser: Browser) -> None:
    def is_dark() -> bool:
        colour = browser.evaluate("getComputedStyle(document.body).backgroundColor")
        return all(int(part) < 64 for part in re.findall(r"\d+", colour))

    for theme in ("light", "dark"):
        browser.set_system_theme(theme)
        expect_equal(is_dark(), theme == "dark", f"dark background on a {theme} system")
    browser.choose("theme", "light")
    expect_equal(is_dark(), False, "dark background after choosing the light theme")


def narrow_window(_: Cluster, browser: Browser) -> None:
    browser.set_width(360)
    expect_equal(browser.evaluate("document.documentElement.scrollWidth"), 360, "page width")
    browser.set_width(1280)


def rare_warnings(_: Cluster, browser: Browser) -> None:
    browser.evaluate(f"const hostile = {json.dumps(HOSTILE)};" + """
      window.rewrite = (path, body) => {
        if (path === "/v1/status") body.members[0].client_address = hostile;
        if (path === "/v1/transfers") {
          body.plan = {
            number: 9, state: "running", changes: [hostile], moves: 40, moves_left: 10,
            seconds_left: 130, bytes_left: 5 << 20, bytes_per_second: 40 << 10,
          };
          body.waits = [{ blocking: false, message: "the rate is limited", remedy: hostile }];
        }
        if (path !== "/v1/statistics") return;
        const [first, second, third] = body.nodes.map(node => node.statistics ?? { disk: {} });
        Object.assign(first, { warnings: [hostile], commit: hostile });
        second.unreadiness = hostile;
        second.repair = { age_seconds: 1e5, period_seconds: 300 };
        third.disk.state = "low";
      };""")
    hostile = re.escape(HOSTILE)
    browser.wait_for(
        "#warnings",
        f"^Node 2 is not ready {hostile}.*disk is nearly full on node 3.*overdue on node 2"
        f".*different builds.*{hostile}.*settings on node 1 {hostile}")
    browser.wait_for(
        "#plan",
        f"^Plan 9 Running {hostile} 75% Time left about 2 min 10 s Replicas moved 30 of 40 "
        f"Left to copy 5 MiB Rate 40 KiB/s.*The rate is limited.*{hostile}")
    browser.evaluate("window.rewrite = undefined")
    browser.wait_for("h1", "^All 3 nodes are up$")


def join_with_a_node_down(cluster: Cluster, browser: Browser) -> None:
    first, _, third = cluster.nodes
    cluster.add({**SETTINGS, "zone": "d"})
    browser.wait_for("h1", "^Node 4 is joining$")
    browser.wait_for(row(4), r"Joining .* 0 → \d+")
    browser.wait_for("#plan", "Staged Node 4 joins 0%.*martletctl commit")

    third.kill()
    browser.wait_for("h1", "^3 of 4 nodes are up$")
    browser.wait_for("#warnings li:first-child", "^Node 3 is down")
    browser.wait_for(row(3), "Down seen .* ago.*B free")
    browser.wait_for("#coverage", "No current data from node 3")
    expect_equal(
        browser.evaluate("[...document.querySelectorAll('.arcs.down')].map(p => p.dataset.node)"),
        ["3"], "hatched nodes in the ring")
    write(cluster.nodes[1], "SET", "missed", "a")
    browser.wait_for("#hints", r"Hints [1-9]\d* pending .* For node 3")
    browser.explain("missed")
    browser.wait_for("#explanation", r"Not all replicas responded.*Hint on node \d for node 3")

    def commit() -> bool:
        try:
            first.request("/v1/commit", "POST", {})
        except OSError:
            # Node 3 may have been the leader.
            return bool(first.get("/v1/status")["cluster"]["plan"] == "running")
        return True

    wait_until(commit, lambda: "the plan cannot be committed")
    browser.wait_for("#plan", "Waiting Node 4 joins.*What it waits for.*[Nn]ode 3")
    browser.wait_for("#ring-legend", "Moving")

    cluster.restart(third)
    browser.wait_for("h1", "^All 4 nodes are up$")
    browser.wait_for("#hints", "Hints 0 pending")
    browser.wait_for("#warnings li[data-kind=down], #plan", "^$")


def outage(cluster: Cluster, browser: Browser) -> None:
    first, second = cluster.nodes[:2]
    first.kill()
    browser.wait_for("h1", "^Node 1 is not responding$")
    browser.wait_for("#outage", rf"The data below is from .*127\.0\.0\.1:{second.admin_port}")
    browser.wait_for("#freshness", "^Stale for")
    cluster.restart(first)
    browser.wait_for("h1", "^All 4 nodes are up$")
    browser.wait_for("#freshness, #outage", "^Live$")
    if not browser.problems:
        raise Failure("failed requests left no console messages: these are not being collected")
    browser.problems = [
        each for each in browser.problems if not each.startswith("Failed to load resource")]

    browser.evaluate(
        "window.rewrite = () => Response.json({ error: 'wrong password' }, { status: 401 })")
    browser.wait_for("h1, #outage", "^Sign in again .*Wrong password. Reload the page")
