"""The tests of tools/check-package. They need neither root nor a network."""

import http.client
import os
import re
import ssl
import stat
import subprocess
import tempfile
import unittest
from functools import partial
from pathlib import Path

from harness import suites
from harness.ports import reserve_port
from harness.waiting import wait_for

from installing.containers import Image, StatefulSet
from installing.helptext import Help
from installing.roots import CHECKOUT, Failure, run, toolchain

PROGRAMS = ["martlet", "martletctl", "martlet-dump", "martlet-bench"]


class HelpTests(unittest.TestCase):
    def test_every_layout_of_an_option_is_understood(self) -> None:
        text = Help(
            "Usage: martlet [--NAME VALUE]...\n\nSettings:\n"
            "  --usual FILE       Has a gap.\n"
            "  --just-fits COUNT Has one space; and more.\n"
            "  --too-long yes|no|NODE\n"
            "                     Is on the next line.\n"
            "  --flag, -f         Takes no value, unlike --other.\n"
        )
        self.assertEqual(
            [(option.name, option.placeholder, option.summary) for option in text.options()],
            [
                ("--usual", "FILE", "Has a gap"),
                ("--just-fits", "COUNT", "Has one space"),
                ("--too-long", "yes|no|NODE", "Is on the next line"),
                ("--flag", "", "Takes no value, unlike --other"),
            ],
        )
        self.assertEqual(text.options()[2].choices, ["yes", "no"])


class ManifestTests(unittest.TestCase):
    def test_the_objects_agree_with_each_other_and_with_the_image(self) -> None:
        image = Image()
        workload = StatefulSet(image)
        self.assertEqual(workload.user, image.user)
        self.assertEqual(workload.mounts["data"], image.volume)
        self.assertEqual(list(workload.ports.values()), image.ports)
        labels = workload.spec["template"]["metadata"]["labels"]
        for each in workload.objects:
            selector = each["spec"]["selector"]
            self.assertEqual(selector.get("matchLabels", selector), labels)
            for port in each["spec"].get("ports", []):
                self.assertEqual(workload.ports[port["targetPort"]], port["port"])

    def test_no_pod_is_replaced_without_regard_to_the_disruption_budget(self) -> None:
        workload = StatefulSet(Image())
        strategy = workload.spec.get("updateStrategy")
        self.assertEqual(strategy, {"type": "OnDelete", "rollingUpdate": None})
        (budget,) = [each for each in workload.objects if each["kind"] == "PodDisruptionBudget"]
        self.assertEqual(budget["spec"]["maxUnavailable"], 1)


class PackageTests(unittest.TestCase):
    scratch: Path
    deb: Path
    unpacked: Path
    prefix: Path

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory(prefix="martlet package ")
        cls.addClassCleanup(folder.cleanup)
        cls.scratch = Path(folder.name).resolve()
        command = [f"{CHECKOUT}/tools/package", f"--output={cls.scratch}"]
        if binaries := os.environ.get("MARTLET_TEST_BINARIES"):
            command.append(f"--binaries={binaries}")
        run(command, dict(os.environ, DPKG_DEB_COMPRESSOR_TYPE="none", GZIP="-1"))
        (cls.deb,) = cls.scratch.glob("martlet_*.deb")
        run(["dpkg-deb", "--raw-extract", cls.deb, cls.scratch / "deb"])
        run(["tar", "-xf", *cls.scratch.glob("*.tar.gz"), "-C", cls.scratch])
        (cls.unpacked,) = cls.scratch.glob("martlet-*/")
        cls.prefix = cls.scratch / "prefix"
        run([cls.unpacked / "install", "--prefix", cls.prefix])

    def test_nothing_is_loaded_from_the_toolchain(self) -> None:
        swift = str(toolchain() / "lib/swift")
        for tree in (self.scratch / "deb/usr", self.prefix):
            output = run(["ldd", *tree.glob("bin/*"), *tree.glob("lib/martlet/swift-*")])
            self.assertIn(f"{tree}/bin/../lib/martlet/libswiftCore.so", output)
            self.assertNotIn(swift, output)
            self.assertNotIn("not found", output)

    def test_the_tarball_brings_the_libraries_that_a_minimal_system_lacks(self) -> None:
        headers = run(["readelf", "--dynamic", *self.prefix.glob("bin/*")])
        needed = set(re.findall(r"Shared library: \[(lib.*)\]", headers))
        bundled = {path.name for path in self.prefix.glob("lib/martlet/*")}
        of_apt = set(run(["ldd", "/usr/bin/apt-get"]).split())
        self.assertEqual(needed - bundled - of_apt - {"libssl.so.3"}, {"libcrypto.so.3"} - of_apt)

    def test_nothing_needs_the_executable_stack_that_the_unit_forbids(self) -> None:
        files = [*self.prefix.glob("bin/*"), *self.prefix.glob("lib/martlet/*")]
        stacks = re.findall(r"GNU_STACK.* (RWE?) ", run(["readelf", "--segments", "-W", *files]))
        self.assertEqual(set(stacks), {"RW"})

    def test_the_package_declares_its_libraries_and_its_configuration(self) -> None:
        depends = run(["dpkg-deb", "--field", self.deb, "Depends"])
        for library in ("libc6", "libuv1", "libmicrohttpd12", "libssl3"):
            self.assertIn(library, depends)
        conffiles = (self.scratch / "deb/DEBIAN/conffiles").read_text()
        self.assertEqual(conffiles, "/etc/martlet/martlet.conf\n")
        # dpkg deletes what a package owns.
        self.assertFalse((self.scratch / "deb/var").exists())

    def test_instances_of_the_template_unit_share_no_files(self) -> None:
        unit = (self.scratch / "deb/usr/lib/systemd/system/martlet@.service").read_text()
        for key in ("ExecStart", "StateDirectory", "WorkingDirectory", "RuntimeDirectory"):
            self.assertRegex(unit, f"(?m)^{key}=.*%i")

    def test_the_unit_does_not_restart_a_node_with_an_invalid_configuration(self) -> None:
        path = self.scratch / "typo.conf"
        path.write_text("memroy 1gb\n")
        node = subprocess.run([self.prefix / "bin/martlet", path], capture_output=True, check=False)
        for name in ("martlet.service", "martlet@.service"):
            unit = (self.scratch / "deb/usr/lib/systemd/system" / name).read_text()
            self.assertIn(f"\nRestartPreventExitStatus={node.returncode}\n", unit)
            values = {key: int(value) for key, value in re.findall(r"(?m)^(\w+)=(\d+)$", unit)}
            retrying = values["StartLimitBurst"] * values["RestartSec"]
            self.assertLess(retrying, values["StartLimitIntervalSec"])

    def test_the_configuration_directory_is_neither_sticky_nor_shared(self) -> None:
        script = (self.prefix / "share/martlet/prepare-system").read_text()
        (mode,) = re.findall(r"(?m)^chmod (\d+) /etc/martlet$", script)
        self.assertEqual(int(mode, 8) & (stat.S_ISVTX | stat.S_IWGRP | stat.S_IWOTH), 0)

    def test_every_option_of_the_help_is_in_the_man_page_and_the_completions(self) -> None:
        share = self.prefix / "share"
        for name in PROGRAMS:
            options = re.findall(r"(?m)^  --([\w-]+)", run([self.prefix / "bin" / name, "--help"]))
            self.assertGreater(len(options), 3)
            page = (share / f"man/man1/{name}.1").read_text().replace("\\-", "-")
            zsh = (share / f"zsh/site-functions/_{name}").read_text()
            fish = (share / f"fish/vendor_completions.d/{name}.fish").read_text()
            bash = self.complete(name, "--")
            for option in options:
                self.assertIn(f".TP\n\\fB--{option}", page)
                self.assertIn(f"--{option}[", zsh)
                self.assertRegex(fish, rf" -l {option}\s")
                self.assertIn(f"--{option}", bash)

    def complete(self, *words: str) -> list[str]:
        """What bash offers for the last word."""
        script = """
            source "$0"
            COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
            "_${1//-/_}" "$1" "${@: -1}"
            echo "${COMPREPLY[@]}"
        """
        path = self.prefix / "share/bash-completion/completions" / words[0]
        return run(["bash", "-c", script, path, *words]).split()

    def test_bash_completes_commands_their_options_and_values(self) -> None:
        self.assertEqual(self.complete("martletctl", "--admin", "h", ":", "1", "rin"), ["ring"])
        self.assertEqual(self.complete("martletctl", "keyspace", "u"), ["unset"])
        self.assertEqual(self.complete("martletctl", "backup", "--kee"), ["--keep"])
        self.assertEqual(self.complete("martletctl", "status", "--kee"), [])
        self.assertEqual(self.complete("martlet", "--log-level", "=", "w"), ["warn"])
        self.assertEqual(self.complete("martlet-dump", "ex"), ["export"])
        self.assertEqual(self.complete("martlet-bench", "m"), ["mget", "mset", "mixed"])

    def test_reinstalling_and_uninstalling_touch_only_what_was_installed(self) -> None:
        prefix = self.scratch / "other"
        install: list[str | Path] = [self.unpacked / "install", f"--prefix={prefix}"]
        (prefix / "bin").mkdir(parents=True)
        (prefix / "bin/martlet").write_text("somebody else's")
        with self.assertRaisesRegex(Failure, "was not installed by this script"):
            run(install)
        (prefix / "bin/martlet").rename(prefix / "bin/mine")
        run(install)
        (prefix / "lib/martlet/obsolete.so").touch()
        with open(prefix / "share/martlet/installed-files", "a") as manifest:
            manifest.write("lib/martlet/obsolete.so\n")
        run(install)
        self.assertFalse((prefix / "lib/martlet/obsolete.so").exists())
        run([CHECKOUT / "tools/install", "--uninstall", "--prefix", prefix])
        self.assertEqual([path.name for path in prefix.rglob("*") if path.is_file()], ["mine"])

    def test_three_installed_nodes_serve_with_the_settings_of_the_stateful_set(self) -> None:
        workload = StatefulSet(Image())
        ports = {
            (pod, port): reserve_port()
            for pod in workload.pods
            for port in workload.ports.values()
        }
        for name in ("password", "cluster-secret"):
            (self.scratch / name).write_text("secret")
        tls = self.scratch / "tls"
        run([self.prefix / "bin/martletctl", "tls", "init", "--dir", tls, "127.0.0.1"])
        for suffix in ("crt", "key"):
            (tls / f"127.0.0.1.{suffix}").rename(tls / f"tls.{suffix}")

        def on_loopback(pod: str, value: str) -> str:
            for (other, port), own in ports.items():
                hosts = [workload.host(other)] + (["0.0.0.0"] if other == pod else [])
                for host in hosts:
                    value = re.sub(rf"{host}:{port}\b", f"127.0.0.1:{own}", value)
            self.assertNotIn("0.0.0.0", value)
            value = value.replace(workload.mounts["data"], str(self.scratch / pod))
            value = value.replace(workload.mounts["backups"], str(self.scratch / f"{pod}-backups"))
            value = value.replace(workload.mounts["tls"], str(tls))
            return value.replace(workload.mounts["secrets"], str(self.scratch))

        nodes = []
        for pod in workload.pods:
            (self.scratch / pod).mkdir()
            (self.scratch / f"{pod}-backups").mkdir()
            command = [workload.command[0].replace("/usr", str(self.prefix)), *workload.command[1:]]
            environment = {
                name: on_loopback(pod, value) for name, value in workload.environment(pod).items()
            }
            environment |= {"MARTLET_LOG_LEVEL": "error"}
            node = subprocess.Popen(command, env=environment, cwd="/", stdout=subprocess.DEVNULL)
            nodes.append(self.enterContext(node))
            self.addCleanup(nodes[-1].kill)

        def passes(port: int, path: str) -> bool:
            self.assertEqual([node.poll() for node in nodes], [None] * len(nodes))
            context = ssl.create_default_context(cafile=tls / "ca.crt")
            connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=30, context=context)
            try:
                connection.request("GET", path)
                return connection.getresponse().status == 200
            finally:
                connection.close()

        for pod in workload.pods:
            for scheme, port, path in workload.probes():
                self.assertEqual(scheme, "https")
                wait_for(f"{path} of {pod}", partial(passes, ports[pod, port], path))

        def ask(pod: str, *words: str) -> str:
            client = ["redis-cli", "-p", str(ports[pod, workload.ports["client"]]), "--tls"]
            client += ["--cacert", str(tls / "ca.crt")]
            client += ["--cert", str(tls / "client.crt"), "--key", str(tls / "client.key")]
            return run([*client, *words], dict(os.environ, REDISCLI_AUTH="secret")).strip()

        wait_for("a write", lambda: ask(workload.pods[0], "SET", "key", "value") == "OK")
        wait_for(
            "the value at every node",
            lambda: all(ask(pod, "GET", "key") == "value" for pod in workload.pods),
        )
        for node in nodes:
            node.terminate()
        self.assertEqual([node.wait(120) for node in nodes], [0] * len(nodes))


if __name__ == "__main__":
    suites.main("tools/check-package")
