"""Collects the reference from the programs and a running node, and renders it as Markdown."""

import json
import re
from collections.abc import Iterable, Sequence
from typing import Any

from harness.checks import Failure
from harness.waiting import wait_for

from manual.cluster import Cluster

# The order of the command tables; any other group follows under its own name.
GROUPS = {
    "martlet": "Martlet's own",
    "string": "Strings",
    "bitmap": "Bitmaps",
    "generic": "Keys",
    "transactions": "Transactions",
    "connection": "Connection",
    "server": "Server",
    "cluster": "Cluster",
    "pubsub": "Pub/sub",
    "scripting": "Scripting",
    "json": "JSON",
}
# Their samples appear only after an error, a hint or a comparison.
SPARSE_METRICS = ["martlet_error_replies_total", "martlet_hints", "martlet_anti_entropy_held_back"]


class Facts:
    """What a build says about itself. Collecting the metrics kills the cluster's last node."""

    def __init__(self, cluster: Cluster) -> None:
        node = cluster.members[0]
        self.command_docs = json.loads(cluster.command("COMMAND", "DOCS"))
        self.command_info = json.loads(cluster.command("COMMAND"))
        self.info_fields = set(re.findall(r"(\w+):", cluster.command("INFO", "everything")))
        self.configuration = cluster.output("martlet", "--print-config")
        self.dump_help = cluster.output("martlet-dump", "--help")
        self.ctl_help = cluster.output("martletctl", "--help")
        listing = self.ctl_help.partition("Commands:\n")[2].partition("\n\n")[0]
        self.ctl_commands = {
            name: cluster.output("martletctl", "help", name)
            for name in re.findall(r"^  ([a-z-]+)", listing, re.MULTILINE)
        }
        # A path answers a method that it does not take with the list of those that it does.
        self.routes = {
            (method, path)
            for path in node.get("/v1")["paths"]
            for method in node.request("OPTIONS", path).allowed_methods
        }
        self.metrics = collect_metrics(cluster)

    def regions(self) -> dict[str, str]:
        return {
            "commands": self.commands(),
            "metrics": self.metric_table(),
            "settings": self.settings(),
            "martletctl": fenced(self.ctl_help),
            "martletctl-commands": "\n\n".join(
                f"### martletctl {name}\n\n{fenced(text)}"
                for name, text in self.ctl_commands.items()
            ),
            "martlet-dump": fenced(self.dump_help),
        }

    def commands(self) -> str:
        categories = {info[0]: info[6] for top in self.command_info for info in [top, *top[9]]}
        rows: dict[str, list[list[str]]] = {group: [] for group in GROUPS}
        for top, top_docs in self.command_docs.items():
            for name, docs in top_docs.get("subcommands", {top: top_docs}).items():
                rows.setdefault(docs["group"], []).append(
                    [
                        f"`{name.upper().replace('|', ' ')}`",
                        escaped(docs["summary"].strip()),
                        " ".join(category.lstrip("@") for category in categories[name]),
                    ]
                )
        return "\n\n".join(
            f"### {GROUPS.get(group, group.capitalize())}\n\n"
            + table(["Command", "Summary", "ACL categories"], sorted(group_rows))
            for group, group_rows in rows.items()
            if group_rows
        )

    def metric_table(self) -> str:
        rows = []
        for name, metric in sorted(self.metrics.items()):
            labels = sorted({label for sample in metric["samples"] for label in sample["labels"]})
            rows.append([f"`{name}`", metric["type"], ", ".join(labels), escaped(metric["help"])])
        return table(["Metric", "Type", "Labels", "Meaning"], rows)

    def settings(self) -> str:
        header = ["Setting", "Default", "Purpose", "Values", "Scope"]
        parts = re.split(r"^# ---- (.+?) -+$", self.configuration, flags=re.MULTILINE)[1:]
        return "\n\n".join(
            f"### Settings: {title.lower()}\n\n"
            + table(header, map(setting_row, body.strip().split("\n\n")))
            for title, body in zip(parts[::2], parts[1::2])
        )


def collect_metrics(cluster: Cluster) -> dict[str, Any]:
    metrics: dict[str, Any] = {}

    def has_samples() -> bool:
        cluster.members[0].call("SET", "hinted", "1")
        for metric in cluster.members[0].get("/v1/metrics")["metrics"]:
            if metric["samples"] or metric["name"] not in metrics:
                metrics[metric["name"]] = metric
        return all(metrics[name]["samples"] for name in SPARSE_METRICS)

    cluster.command("NOSUCHCOMMAND")
    cluster.members[-1].kill()
    wait_for("samples of " + ", ".join(SPARSE_METRICS), has_samples)
    return metrics


def setting_row(entry: str) -> list[str]:
    """Reads one entry of martlet.conf: a summary, an explanation, the rule, the default."""
    *comments, assignment = entry.splitlines()
    name, _, value = assignment.removeprefix("# ").partition(" ")
    text = " ".join(line.removeprefix("# ") for line in comments)
    rule = re.fullmatch(r".* Must be (.+?)\.(?: ((?:May|Can|Should|Only) .*))?", text)
    if rule is None:
        raise Failure(f"cannot read the rule of '{name}' in --print-config")
    scopes = {
        "more than once": "list",
        "while running": "live",
        "same on all nodes": "same",
        "founding": "bootstrap",
    }
    return [
        f"`{name}`",
        "" if assignment.startswith("#") else f"`{value}`",
        escaped(comments[0].removeprefix("# ").removesuffix(".")),
        escaped(rule[1].replace("an address such as 127.0.0.1:7379 or [::1]:7379", "HOST:PORT")),
        ", ".join(scope for phrase, scope in scopes.items() if phrase in (rule[2] or "")),
    ]


def escaped(text: str) -> str:
    return re.sub(r"([|*<])", r"\\\1", text)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])


def fenced(text: str) -> str:
    return f"```text\n{text.rstrip()}\n```"
