"""Runs the code blocks that are marked as runnable."""

import re
import subprocess

from manual.cluster import HOST, TIMEOUT_SECONDS, Cluster
from manual.pages import Block, Page

# Debian's Python, which has python3-redis.
PYTHON = "/usr/bin/python3"
# Points the tools at the test cluster, and makes redis-cli print as it does on a terminal.
PRELUDE = f"""
set -o pipefail
redis-cli() {{ command redis-cli --no-raw -p 7379 "$@"; }}
martletctl() {{
    [[ $* == *--admin* ]] || set -- --admin {HOST}:7381 "$@"
    command martletctl "$@"
}}
"""


def run(pages: list[Page], cluster: Cluster) -> list[str]:
    problems = []
    for block in (block for page in pages for block in page.blocks()):
        if block.info == "console runnable":
            problems += run_console(block, cluster)
        elif block.info == "python runnable":
            status, output = execute([PYTHON, "-c", with_ports(block.text, cluster)], cluster)
            if status != 0:
                problems.append(f"{block.place}: the example failed:\n{output}")
        elif "runnable" in block.info:
            problems.append(f"{block.place}: cannot run a block marked '{block.info}'")
    return problems


def steps(text: str) -> list[tuple[str, str]]:
    """The commands of a console block, each with its expected output."""
    return re.findall(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", text, re.MULTILINE)


def run_console(block: Block, cluster: Cluster) -> list[str]:
    if not steps(block.text):
        return [f"{block.place}: the example has no command"]
    for command, expected in steps(block.text):
        status, output = execute(["bash", "-c", with_ports(PRELUDE + command, cluster)], cluster)
        if status != 0 or not matches(with_ports(expected, cluster), output):
            return [f"{block.place}: `{command}` exited with {status} and printed:\n{output}"]
    return []


def matches(expected: str, output: str) -> bool:
    """Ignores the amount of white space, since the width of columns depends on the ports."""
    parts = [re.escape(" ".join(part.split())) for part in expected.split("...")]
    return re.fullmatch(".*".join(parts), " ".join(output.split())) is not None


def with_ports(text: str, cluster: Cluster) -> str:
    """Replaces the ports that tools/run uses by those of the cluster."""
    ports = {}
    for index, node in enumerate(cluster.nodes):
        for offset, port in enumerate((node.client_port, node.peer_port, node.admin_port)):
            ports[str(7379 + 10 * index + offset)] = str(port)
    return replace_ports(text, ports)


def replace_ports(text: str, ports: dict[str, str]) -> str:
    return re.sub(r"\b\d{4}\b", lambda match: ports.get(match[0], match[0]), text)


def execute(words: list[str], cluster: Cluster) -> tuple[int, str]:
    result = subprocess.run(
        words,
        check=False,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
        env=cluster.environment,
        cwd=cluster.folder,
        timeout=TIMEOUT_SECONDS,
    )
    return result.returncode, result.stdout
