"""Runs the code blocks that are marked as runnable."""

import re

from harness import programs
from harness.checks import Failure
from harness.ports import HOST

from manual.cluster import Cluster, search_path
from manual.pages import Block, Page

# Debian's Python, which has python3-redis.
PYTHON = "/usr/bin/python3"
# Points martletctl at the test cluster, and makes redis-cli print as it does on a terminal.
PRELUDE = f"""
set -o pipefail
redis-cli() {{ command redis-cli --no-raw "$@"; }}
martletctl() {{
    [[ $* == *--admin* ]] || set -- --admin {HOST}:7381 "$@"
    command martletctl "$@"
}}
"""


def run(pages: list[Page], cluster: Cluster) -> list[str]:
    problems = []
    for block in (block for page in pages for block in page.blocks()):
        try:
            if block.info == "console runnable":
                run_console(block, cluster)
            elif block.info == "python runnable":
                execute(PYTHON, block.text, cluster)
            elif "runnable" in block.info:
                raise Failure(f"cannot run a block marked '{block.info}'")
        except Failure as failure:
            problems.append(f"{block.place}: {failure}")
    return problems


def steps(text: str) -> list[tuple[str, str]]:
    """The commands of a console block, each with its expected output."""
    return re.findall(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", text, re.MULTILINE)


def run_console(block: Block, cluster: Cluster) -> None:
    if not steps(block.text):
        raise Failure("the example has no command")
    for command, expected in steps(block.text):
        output = execute("bash", PRELUDE + command, cluster)
        if not matches(with_ports(expected, cluster), output):
            raise Failure(f"`{command}` printed:\n{output}")


def matches(expected: str, output: str) -> bool:
    """Ignores the amount of white space, since the width of columns depends on the ports."""
    parts = [re.escape(" ".join(part.split())) for part in expected.split("...")]
    return re.fullmatch(".*".join(parts), " ".join(output.split())) is not None


def with_ports(text: str, cluster: Cluster) -> str:
    """Replaces the ports that tools/run uses by those of the cluster."""
    ports = {}
    for index, node in enumerate(cluster.members):
        for offset, port in enumerate((node.port, node.peer_port, node.admin_port)):
            ports[str(7379 + 10 * index + offset)] = str(port)
    return replace_ports(text, ports)


def replace_ports(text: str, ports: dict[str, str]) -> str:
    return re.sub(r"\b\d{4}\b", lambda match: ports.get(match[0], match[0]), text)


def execute(interpreter: str, script: str, cluster: Cluster) -> str:
    line = [interpreter, "-c", with_ports(script, cluster)]
    return programs.run(*line, cwd=cluster.folder, variables=search_path(cluster.binaries))
