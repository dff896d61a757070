"""Installs what is missing."""

import subprocess
import sys

# What it is compared with. What Martlet is built with, tools/setup knows.
PACKAGES = {
    "linearizable": ["etcd-server"], "jobs": ["redis-tools"],
    "etcd": ["etcd-server", "etcd-client"], "failover": [], "hints": [], "fairness": [],
    "disk": ["rocksdb-tools"], "repair": ["iproute2"], "moves": [], "types": ["redis-tools"],
    "instructions": ["valgrind", "binutils", "gcc"], "client": ["valgrind", "redis-tools"],
    "shards": [], "regions": [], "latency": [], "outage": ["gnuplot-nox"],
    "replicated": ["g++"], "layouts": [], "costs": ["gcc"], "documents": ["gcc"],
    "rounds": ["valgrind", "binutils", "gcc", "rocksdb-tools"],
    "defaults": ["redis-server", "gnuplot-nox"],
    "single": ["redis-server", "g++"], "cluster": ["redis-server", "g++"],
    "coordination": [], "balancing": [], "client-faults": ["iproute2", "nftables"]}
PACKAGES_DEFAULT = ["redis-server"]


class SetupError(Exception):
    """What keeps the comparison from being made."""


def install(repository, sections):
    wanted = {package for name in sections for package in PACKAGES.get(name, PACKAGES_DEFAULT)}
    run([repository / "tools" / "setup", *sorted(wanted)])


def run(command):
    try:
        subprocess.run([str(each) for each in command], check=True, stdout=sys.stderr)
    except (OSError, subprocess.CalledProcessError) as error:
        raise SetupError(str(error)) from error
