"""Reads what config/Containerfile and config/kubernetes.yaml would have a container execute."""

import json
import re
import shlex
from typing import Any

import yaml  # type: ignore[import]

from installing.roots import CHECKOUT


class Image:
    """The Containerfile."""

    def __init__(self) -> None:
        text = (CHECKOUT / "config/Containerfile").read_text().replace("\\\n", "")
        lines = [line for line in text.splitlines() if line and not line.startswith("#")]
        self.instructions = [(line.split()[0], line.split(maxsplit=1)[1]) for line in lines]
        last = dict(self.instructions)
        self.entry_point: list[str] = json.loads(last["ENTRYPOINT"])
        self.user = last["USER"]
        self.directory = last["WORKDIR"]
        self.volume = last["VOLUME"]
        self.ports = [int(port) for port in last["EXPOSE"].split()]
        self.environment = dict(word.split("=", 1) for word in shlex.split(last["ENV"]))


class StatefulSet:
    """The StatefulSet, in the namespace `default`."""

    def __init__(self, image: Image) -> None:
        self.image = image
        self.objects: list[Any] = list(
            yaml.safe_load_all((CHECKOUT / "config/kubernetes.yaml").read_text())
        )
        (own,) = [each for each in self.objects if each["kind"] == "StatefulSet"]
        self.spec = own["spec"]
        self.pod = self.spec["template"]["spec"]
        (self.container,) = self.pod["containers"]
        self.pods = [f"{own['metadata']['name']}-{n}" for n in range(self.spec["replicas"])]
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        self.mounts = {each["name"]: each["mountPath"] for each in self.container["volumeMounts"]}
        self.claims = [each["metadata"]["name"] for each in self.spec["volumeClaimTemplates"]]
        self.command: list[str] = [
            *self.container.get("command", image.entry_point),
            *self.container.get("args", []),
        ]
        self.user = "{runAsUser}:{runAsGroup}".format(**self.pod["securityContext"])

    def host(self, pod: str) -> str:
        """The name that the headless service gives a pod."""
        return f"{pod}.{self.spec['serviceName']}.default.svc"

    def environment(self, pod: str) -> dict[str, str]:
        fields = {
            "metadata.name": pod,
            "metadata.namespace": "default",
            "metadata.labels['topology.kubernetes.io/zone']": f"zone-of-{pod}",
        }
        own: dict[str, str] = {}
        for entry in self.container["env"]:
            if entry.get("valueFrom", {}).get("secretKeyRef", {}).get("optional"):
                continue
            if "valueFrom" in entry:
                own[entry["name"]] = fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
            else:
                own[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda m: own[m[1]], entry["value"])
        return self.image.environment | own

    def probes(self) -> list[tuple[str, int, str]]:
        """The scheme, port and path of each probe, in the order in which a pod passes them."""
        kinds = ("startupProbe", "livenessProbe", "readinessProbe")
        requests = [self.container[kind]["httpGet"] for kind in kinds]
        return [(get["scheme"].lower(), self.ports[get["port"]], get["path"]) for get in requests]
