"""Does what a container engine and Kubernetes would do with the files in config/.

The image is a Debian root in which the Containerfile's commands have run. A pod is its entry point
as process 1 of that root, in a network namespace of its own. The pods meet on a bridge in one more
namespace, from which the probes and clients connect.
"""

import itertools
import json
import os
import shlex
import shutil
import signal
import subprocess
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from harness.checks import Failure
from harness.waiting import wait_for

from installing.containers import Image, StatefulSet
from installing.roots import PATH, Root, children, expect, run

PASSWORD = "a-password"


def build_image(image: Image, root: Root, context: Path) -> None:
    for instruction, argument in image.instructions:
        if instruction == "COPY":
            pattern, target = argument.split()
            for path in context.glob(pattern):
                shutil.copy(path, root.inside(target))
        elif instruction == "RUN":
            root.run(f"sh -c {shlex.quote(argument)}")


def _kill(unshare: "subprocess.Popen[bytes]") -> None:
    """`--kill-child` does not end the node: Linux forgets that signal when the user changes."""
    if unshare.poll() is None:
        pids = children(unshare) or [unshare.pid]
        os.kill(pids[0], signal.SIGKILL)
    unshare.wait()


class Cluster:
    def __init__(self, workload: StatefulSet, root: Root, cleanup: ExitStack) -> None:
        self.workload, self.root, self.cleanup = workload, root, cleanup
        self.folder = root.path.parent
        self.addresses: dict[str, str] = {}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.started = 0
        self.hub = self._namespace("hub")
        self._ip(self.hub, "link add bridge0 type bridge", "link set bridge0 up")
        self._ip(self.hub, "address add 192.0.2.254/24 dev bridge0")
        group = workload.pod["securityContext"]["fsGroup"]
        (self.folder / "secrets").mkdir()
        for name, value in {"password": PASSWORD, "cluster-secret": "a-secret"}.items():
            (self.folder / "secrets" / name).write_text(value)
        self._create_certificates()
        for volume in workload.pod["volumes"]:
            for path in (self.folder / volume["name"]).iterdir():
                os.chown(path, 0, group)
                path.chmod(volume["secret"]["defaultMode"])
        for pod, claim in itertools.product(workload.pods, workload.claims):
            path = self.folder / pod / claim
            (path / "lost+found").mkdir(parents=True)
            os.chown(path, 0, group)
            path.chmod(0o2775)
        for mount in workload.mounts.values():
            root.inside(mount).mkdir(parents=True, exist_ok=True)

    def _create_certificates(self) -> None:
        """As docs/install.md does."""
        self.root.run(f"martletctl tls init --dir /var/tmp/tls '{self.workload.host('*')}'")
        self.certificates = self.root.inside("/var/tmp/tls")
        node = self.workload.host("_")
        (self.folder / "tls").mkdir()
        keys = {"ca.crt": "ca.crt", f"{node}.crt": "tls.crt", f"{node}.key": "tls.key"}
        for source, key in keys.items():
            shutil.copy(self.certificates / source, self.folder / "tls" / key)

    def _namespace(self, name: str) -> str:
        name = f"martlet-{os.getpid()}-{name}"
        run(["ip", "netns", "add", name])
        self.cleanup.callback(run, ["ip", "netns", "delete", name])
        self._ip(name, "link set lo up")
        return name

    def _ip(self, namespace: str, *commands: str) -> None:
        for command in commands:
            run(["ip", "-n", namespace, *command.split()])

    def start(self, pod: str, environment: dict[str, str], volume: Path | None = None) -> None:
        """Starts a pod, at an IP address that none has had."""
        workload, root = self.workload, self.root.path
        self.started += 1
        namespace, link = self._namespace(str(self.started)), f"pod{self.started}"
        self.addresses[pod] = f"192.0.2.{self.started}"
        self._ip(self.hub, f"link add {link} type veth peer name eth0 netns {namespace}")
        self._ip(self.hub, f"link set {link} master bridge0 up")
        self._ip(namespace, f"address add {self.addresses[pod]}/24 dev eth0", "link set eth0 up")
        hosts = "".join(f"{ip} {workload.host(name)}\n" for name, ip in self.addresses.items())
        self.root.inside("/etc/hosts").write_text("127.0.0.1 localhost\n" + hosts)
        sources = {name: self.folder / name for name in workload.mounts}
        sources |= {name: self.folder / pod / name for name in workload.claims}
        sources["data"] = volume or sources["data"]
        steps: list[Sequence[object]] = [
            ["mount", "--bind", "-o", "ro", root, root],
            ["mount", "-t", "proc", "proc", root / "proc"],
            *(
                ["mount", "--bind", "-o", "rw" if name in workload.claims else "ro"]
                + [str(sources[name]), str(self.root.inside(mount))]
                for name, mount in workload.mounts.items()
            ),
            [
                *("exec", "chroot", f"--userspec={workload.user}", root),
                *("env", "--ignore-environment", f"--chdir={workload.image.directory}"),
                *(f"{name}={value}" for name, value in environment.items()),
                *workload.command,
            ],
        ]
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        isolated = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", script]
        with open(self.folder / f"{pod}.log", "a") as log:
            process = subprocess.Popen(
                ["ip", "netns", "exec", namespace, *isolated], stdout=log, stderr=log
            )
        self.cleanup.callback(_kill, process)
        self.processes[pod] = process

    def _server(self, pod: str) -> int:
        return children(self.processes[pod])[0]

    def stop(self, pod: str) -> None:
        os.kill(self._server(pod), signal.SIGTERM)
        status = self.processes[pod].wait(self.workload.pod["terminationGracePeriodSeconds"])
        expect(status == 0, f"{pod} exited with {status} after SIGTERM")

    def wait_until_ready(self, pod: str) -> None:
        def passes(url: str) -> bool:
            expect(self.processes[pod].poll() is None, f"{pod} has exited")
            command = ["ip", "netns", "exec", self.hub, "curl", "-fsk", "--noproxy", "*", url]
            return subprocess.call(command, stdout=subprocess.DEVNULL) == 0

        for scheme, port, path in self.workload.probes():
            # Like the kubelet, this verifies no certificate.
            scheme = scheme if pod in self.workload.pods else "http"
            url = f"{scheme}://{self.addresses[pod]}:{port}{path}"
            wait_for(f"{path} of {pod}", partial(passes, url))

    def command(self, pod: str, *words: str) -> str:
        client = ["redis-cli", "-h", self.addresses[pod], "-p", str(self.workload.ports["client"])]
        if pod in self.workload.pods:
            files = {"--cacert": "ca.crt", "--cert": "client.crt", "--key": "client.key"}
            client.append("--tls")
            for option, name in files.items():
                client += [option, str(self.certificates / name)]
        environment = {"PATH": PATH, "REDISCLI_AUTH": PASSWORD}
        return run(["ip", "netns", "exec", self.hub, *client, *words], environment).strip()

    def member_count(self, pod: str) -> int:
        """As `kubectl exec POD -- martletctl status` would show it."""
        enter = ["nsenter", "--all", "--root", f"--target={self._server(pod)}"]
        environment = self.workload.environment(pod) | {"PATH": PATH}
        status = json.loads(run([*enter, "martletctl", "status", "--json"], environment))
        return len(status["members"])

    def logs(self) -> str:
        return "".join(
            f"--- {path.stem}\n{path.read_text()[-3000:]}" for path in self.folder.glob("*.log")
        )


def _check_single_container(cluster: Cluster) -> None:
    image = cluster.workload.image
    volume = cluster.folder / "volume"
    run(["cp", "--archive", cluster.root.inside(image.volume), volume])
    cluster.start("single", image.environment | {"MARTLET_PASSWORD": PASSWORD}, volume)
    cluster.wait_until_ready("single")
    expect(cluster.command("single", "SET", "key", "value") == "OK", "SET in a single container")
    cluster.stop("single")


def _check_stateful_set(cluster: Cluster) -> None:
    workload = cluster.workload

    def start(pods: list[str]) -> None:
        for pod in pods:
            cluster.start(pod, workload.environment(pod))
        for pod in pods:
            cluster.wait_until_ready(pod)

    def expect_data(when: str) -> None:
        for pod in workload.pods:
            expect(cluster.command(pod, "GET", "key") == "value", f"GET at {pod} {when}")
        wait_for(
            f"three members at every pod {when}",
            lambda: all(cluster.member_count(pod) == 3 for pod in workload.pods),
        )

    start(workload.pods)
    expect(cluster.command(workload.pods[0], "SET", "key", "value") == "OK", "SET in the cluster")
    expect_data("after the first start")
    backups = [cluster.folder / pod / "backups" for pod in workload.pods]
    wait_for("a scheduled backup", lambda: any(any(each.glob("scheduled/*")) for each in backups))
    cluster.stop(workload.pods[0])
    start(workload.pods[:1])
    expect_data("after a pod was replaced")
    for pod in workload.pods:
        cluster.stop(pod)
    start(workload.pods)
    expect_data("after all pods were replaced")


def check_container(root: Root, packages: Path) -> None:
    image = Image()
    build_image(image, root, packages)
    with ExitStack() as cleanup:
        cluster = Cluster(StatefulSet(image), root, cleanup)
        try:
            _check_single_container(cluster)
            _check_stateful_set(cluster)
        except Failure as failure:
            raise Failure(f"{failure}\n{cluster.logs()}") from None
