"""Checks the alert rules and the Grafana dashboard with promtool and against real metrics."""

import contextlib
import http.client
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.checks import ReplyError, expect
from harness.nodes import Node
from harness.ports import HOST, reserve_port
from harness.programs import Process, run
from harness.waiting import wait_for

from .cluster import Cluster

# Prometheus adds these labels to every series, and the last to its series of alerts.
TARGET_LABELS = {"job", "instance", "alertname"}
GRAFANA_VARIABLES = {"$__rate_interval": "1m", "$job": "martlet", "$instance": ".*"}


def test_monitoring_files(cluster: Cluster, config: Path) -> None:
    rules = config / "prometheus-alerts.yml"
    rule_tests = Path(__file__).with_name("alerts_test.yml")
    run("promtool", "check", "rules", "--lint-fatal", rules)
    run("promtool", "test", "rules", rule_tests)
    # One text for each rule, with its annotations.
    alerts = rules.read_text().split("- alert: ")[1:]
    expect(
        "alerts that are tested", {alert.split()[0] for alert in alerts},
        set(re.findall(r'alertname="(\w+)"', rule_tests.read_text())))

    dashboard = json.loads((config / "grafana-dashboard.json").read_text())
    targets = list(panel_targets(dashboard))
    recordings = [
        {"record": f"query_{index}", "expr": expand(target["expr"])}
        for index, target in enumerate(targets)]
    # JSON is YAML, and promtool parses the expression of a recording rule.
    queries = cluster.folder / "queries.yml"
    queries.write_text(json.dumps({"groups": [{"name": "grafana", "rules": recordings}]}))
    run("promtool", "check", "rules", queries)

    tls_node = start_tls_node(cluster)
    labels = exported_labels(cluster, tls_node)
    variables = [each.get("definition", "") for each in dashboard["templating"]["list"]]
    panels = [f"{target['expr']} {target.get('legendFormat', '')}" for target in targets]
    for text in alerts + panels + variables:
        check_names(text, labels)
    print(f"ok: {len(alerts)} alert rules and {len(targets)} Grafana queries")
    test_scraping(cluster, tls_node, config)
    print("ok: the manual's Prometheus configuration")


def test_scraping(cluster: Cluster, node: Node, config: Path) -> None:
    """Runs Prometheus with the manual's configuration, on a node that is set up as it says."""
    page = (config.parent / "docs/monitoring.md").read_text()
    [rights] = re.findall(r'^.* ACL SETUSER metrics on "[^"]*" (.*)$', page, re.MULTILINE)
    node.call("ACL", "SETUSER", "metrics", "on", ">scraper", *rights.split())
    node.call("CONFIG", "SET", "tls", "yes")
    folder = cluster.folder / "certificates"
    (folder / "password").write_text("scraper\n")
    shutil.copy(config / "prometheus-alerts.yml", folder)
    [text] = re.findall(r"```yaml\n(.*?)```", page, re.DOTALL)
    text = re.sub(r"targets: .*", f'targets: ["{node.admin_address}"]', text)
    text = text.replace("/etc/prometheus/martlet", str(folder))
    (folder / "prometheus.yml").write_text(
        "global: {scrape_interval: 2s, evaluation_interval: 200ms}\n" + text)
    address = f"{HOST}:{reserve_port()}"
    line = [
        "prometheus", f"--config.file={folder}/prometheus.yml",
        f"--storage.tsdb.path={folder}/data", f"--web.listen-address={address}"]

    def get(path: str) -> bytes:
        with contextlib.closing(http.client.HTTPConnection(address)) as connection:
            connection.request("GET", "/api/v1/" + path)
            return connection.getresponse().read()

    with Process(line, folder / "log"):
        # The node is alone, with a replication factor of 3.
        wait_for(
            "an alert with the node's remedy", lambda: b"What to do: add nodes" in get("alerts"),
            details=lambda: get("targets").decode())


def panel_targets(container: Any) -> Iterator[Any]:
    for panel in container.get("panels", []):
        yield from panel.get("targets", [])
        yield from panel_targets(panel)


def expand(expression: str) -> str:
    for variable, value in GRAFANA_VARIABLES.items():
        expression = expression.replace(variable, value)
    return expression


def exported_labels(cluster: Cluster, tls_node: Node) -> dict[str, set[str]]:
    """The label names of each metric that running nodes export."""
    # A metric with no samples shows no labels: make an error reply and a backup.
    first = cluster.members[0]
    with contextlib.suppress(ReplyError):
        first.call("NO-SUCH-COMMAND")
    first.martletctl("backup", cluster.folder / "backups")
    labels: dict[str, set[str]] = {}
    for node in [*cluster.members, tls_node, start_remote_node(cluster)]:
        text = node.fetch("GET", "/metrics")
        for name, pairs in re.findall(r"^(martlet_\w+)(\{.*\})? ", text, re.MULTILINE):
            labels.setdefault(name, set()).update(re.findall(r'(\w+)="', pairs))
    return labels


def start_tls_node(cluster: Cluster) -> Node:
    """The certificate metric exists only with TLS."""
    folder = cluster.folder / "certificates"
    run(cluster.binaries / "martletctl", "tls", "init", "--dir", folder, "localhost")
    return cluster.start(
        tls="optional", tls_ca_cert_file=folder / "ca.crt", tls_cert_file=folder / "localhost.crt",
        tls_key_file=folder / "localhost.key")


def start_remote_node(cluster: Cluster) -> Node:
    """The metrics of other regions have samples only if there is one."""
    return cluster.start(region="far", join=cluster.start().peer_address)


def check_names(text: str, labels: dict[str, set[str]]) -> None:
    """Fails unless the metrics in `text` exist, and one of them has each label that it uses."""
    metrics = set(re.findall(r"\bmartlet_\w+", text))
    expect(f"unknown metrics in {text!r}", metrics - labels.keys(), set())
    used = set(re.findall(r'(\w+)(?:=~?|!=|!~)"', text))
    used.update(re.findall(r"(?:\$labels\.|\{\{)(\w+)", text))
    for names in re.findall(r"\b(?:by|on|without) \(([^)]*)\)", text):
        used.update(re.findall(r"\w+", names))
    known = TARGET_LABELS.union(*(labels[metric] for metric in metrics))
    expect(f"unknown labels in {text!r}", used - known, set())
