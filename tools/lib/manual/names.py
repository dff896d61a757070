"""Checks the metrics, routes and martletctl commands that written text names against the build."""

from pathlib import Path

from manual.pages import Page
from manual.reference import Facts

# A row of the route table, such as: | `PUT`, `POST` | `/v1/config` | … |
ROUTE = r"^\| ((?:`[A-Z]+`(?:, )?)+) \| `(/[^`?]*)"


def check(root: Path, pages: list[Page], facts: Facts) -> list[str]:
    known = facts.metrics.keys() | facts.info_fields
    known |= {f"{name}_{part}" for name in facts.metrics for part in ("bucket", "sum", "count")}
    problems = []
    documented = set()
    for page in pages:
        for place, match in page.find(r"`(martlet_\w+)[`{]"):
            if match[1] not in known:
                problems.append(f"{place}: there is no metric {match[1]}")
        for place, match in page.find(r"(?:`|^\$ )martletctl ([a-z][a-z-]*)"):
            if match[1] not in facts.ctl_commands:
                problems.append(f"{place}: martletctl has no command '{match[1]}'")
        for place, match in page.find(ROUTE):
            for method in match[1].replace("`", "").split(", "):
                documented.add((method, match[2]))
                if (method, match[2]) not in facts.routes:
                    problems.append(f"{place}: there is no route {method} {match[2]}")
    for method, path in sorted(facts.routes - documented):
        problems.append(f"docs/admin.md: the route {method} {path} is not in the table")

    # A metric that needs a feature turned on would be missing from the reference unnoticed.
    for file in sorted(root.glob("Sources/Node/Server/**/*Metric*.swift")):
        for place, match in Page(root, file).find(r'"(martlet_\w+)",'):
            if match[1] not in facts.metrics:
                problems.append(
                    f"{place}: the nodes do not report {match[1]}; "
                    "turn its feature on in tools/lib/manual/cluster.py"
                )
    return problems
