"""Throughput with TLS as a ratio to without, for Martlet and for Redis in the same rounds."""

import subprocess
from pathlib import Path
from typing import Any

from . import report as reports
from . import runner as runners
from . import servers

# The other parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
running: Untyped = runners
serving: Untyped = servers

KEYS = 20_000
# (workload, pipeline depth, value size in bytes)
CASES = [("set", 1, 64), ("get", 1, 64), ("set", 16, 64), ("get", 16, 64), ("get", 1, 4096)]


def create_certificates(programs: Untyped) -> Path:
    folder = Path(programs.new_directory())
    martletctl = programs.martlet.with_name("martletctl")
    done = subprocess.run(
        [martletctl, "tls", "init", "--dir", folder, "node"],
        capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise servers.StartError(done.stderr.strip())
    return folder


def secured(system: Untyped, folder: Path) -> Untyped:
    system.name += " with TLS"
    system.driver_options = [
        "--cacert", folder / "ca.crt", "--cert", folder / "client.crt",
        "--key", folder / "client.key"]
    return system


def redis_pair(programs: Untyped, folder: Path) -> list[Untyped]:
    plain = programs.start_redis()
    [port] = serving.free_ports(1)
    encrypted = programs.start_redis(
        "--tls-port", port, "--tls-cert-file", folder / "node.crt",
        "--tls-key-file", folder / "node.key", "--tls-ca-cert-file", folder / "ca.crt")
    encrypted.addresses = [("127.0.0.1", port)]
    return [plain, secured(encrypted, folder)]


def martlet_pair(programs: Untyped, folder: Path, nodes: int) -> list[Untyped]:
    name = f"Martlet, {nodes} node{'s' if nodes > 1 else ''}"
    plain = programs.start_martlet(name, nodes=nodes, wal_sync=1000)
    # The checks that wait for the start use plaintext.
    encrypted = programs.start_martlet(
        name, nodes=nodes, wal_sync=1000, tls="optional", tls_cert_file=folder / "node.crt",
        tls_key_file=folder / "node.key", tls_ca_cert_file=folder / "ca.crt")
    for address in encrypted.addresses:
        serving.command(address, "CONFIG", "SET", "tls", "yes")
    return [plain, secured(encrypted, folder)]


def row(name: str, plain: list[Untyped], encrypted: list[Untyped]) -> list[str]:
    def rate(result: Untyped) -> float:
        return float(result.rate)

    def per_cpu(result: Untyped) -> float:
        return float(result.per_cpu_second)

    return [
        name,
        *(reporting.number(running.median(each, rate)) for each in (plain, encrypted)),
        *(reporting.ratio(running.ratios(encrypted, plain, each)) for each in (rate, per_cpu)),
        f"{sum(sum(result.errors.values()) for result in plain + encrypted):.0f}",
    ]


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("TLS")
    report.paragraph(
        "TLS 1.3 with client certificates, on established connections; three nodes also encrypt"
        " their peer links. Martlet with `wal-sync 1000`, Redis with `appendfsync everysec`;"
        f" {KEYS:,} keys, {runner.settings.connections} connections. Ratios are with TLS to"
        " without. The load generator encrypts too and shares the machine, so the ratio per server"
        " CPU-second is the server's own cost.")
    folder = create_certificates(programs)
    systems = [
        *redis_pair(programs, folder), *martlet_pair(programs, folder, 1),
        *martlet_pair(programs, folder, 3)]
    header = ["system", "ops/s", "with TLS", "ratio", "ratio per CPU-s", "errors"]
    loaded_size = 0
    for workload, pipeline, size in CASES:
        options = ["--keys", KEYS, "--value-size", size]
        if size != loaded_size:
            for system in systems:
                runner.load(system, options)
            loaded_size = size
        results = runner.alternate(
            [(system, False) for system in systems], [*options, "--pipeline", pipeline], workload)
        report.title(f"{workload.upper()}, pipeline {pipeline}, {size} bytes", level=3)
        report.table(header, [
            row(systems[index].name, results[index], results[index + 1])
            for index in range(0, len(systems), 2)])
