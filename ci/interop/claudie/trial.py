"""Converts, applies, verifies and destroys one example."""

from __future__ import annotations

import base64
import json
import os
import re
import subprocess
from contextlib import ExitStack
from pathlib import Path

import yaml
from clouds import TOKEN, Cloud, secrets
from examples import Example, Json

HERE = Path(__file__).resolve().parent
RSA_KEY = HERE.parents[2] / "backends/testing/support/src/rsa_key.pem"
INPUT, RENDERED = "input.yaml", "rendered.yaml"
TIMEOUT_S = 600
LABEL_VALUE = re.compile(r"([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?")
# How the stand-in for ssh fails the first step of kubeadm.
KUBEADM = "kubeadm needs a real machine"
# The kinds of resources that are complete without kubeadm.
BEFORE_KUBEADM = {"network", "firewall", "machine", "host", "peer", "load-balancer", "record-set", "api-proxy"}
# Claudie's provider types for which Quorate has no adapter.
UNSUPPORTED_VENDORS = {"vastai"}


class Failure(Exception):
    pass


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"{what}: expected {expected}, found {found}")


class Trial:
    def __init__(self, quorate: str, example: Example, directory: Path) -> None:
        self.quorate, self.example, self.directory = quorate, example, directory
        self.environment = {"PATH": f"{HERE}:{os.environ['PATH']}", "HOME": str(directory), "HTTPS_PROXY": "http://127.0.0.1:1"}
        self.environment["QUORATE_RELEASE_FILES"] = os.path.abspath(os.environ["QUORATE_RELEASE_FILES"])
        self.clouds: dict[str, Cloud] = {}

    def command(self, *words: str, code: int = 0, says: str = "") -> str:
        """Runs Quorate, checks its exit code and its message, and returns its standard output."""
        if INPUT in words and self.example.cluster:
            words += ("--cluster", self.example.cluster["name"])
        done = subprocess.run(
            [self.quorate, *words], cwd=self.directory, env=self.environment, input="", capture_output=True, text=True, timeout=TIMEOUT_S
        )
        output = done.stderr + done.stdout
        with (self.directory / "log").open("a") as log:
            log.write(f"$ quorate {' '.join(words)}\n{output}\n")
        if done.returncode != code or says not in output:
            errors = [line for line in output.splitlines() if line.startswith("error")]
            raise Failure(f"`{' '.join(words)}` exited with {done.returncode}: {'; '.join(errors[:2]) or output[-300:]}")
        return done.stdout

    def steps(self, *words: str) -> list[Json]:
        return json.loads(self.command("plan", "--json", *words, code=2))["steps"]

    def run(self) -> tuple[str, str]:
        """Returns the result and its explanation."""
        example = self.example
        (self.directory / INPUT).write_text(example.text)
        if example.invalid:
            self.command("check", INPUT, code=1, says="error[")
            return "invalid", example.invalid
        if vendor := min(example.vendors() & UNSUPPORTED_VENDORS, default=None):
            self.command("apply", INPUT, "--yes", code=1, says=f"error[unknown-word]: `{vendor}`")
            return "unsupported", f"Quorate refuses the provider type {vendor}"
        with ExitStack() as stack:
            self.start_clouds(stack)
            if "ovh" in example.dns_vendors():
                self.command("apply", INPUT, "--yes", code=1, says="DNS")
                self.check_nothing_is_left()
                return "unsupported", "Quorate cannot manage DNS records at OVHcloud, and creates nothing"
            (self.directory / RENDERED).write_text(self.command("render", INPUT))
            steps = self.steps("--offline", RENDERED)
            self.check_conversion(steps)
            self.apply(steps)
            count = self.check_created()
            self.command("destroy", INPUT, "--yes")
            self.check_nothing_is_left()
        return "applied", f"{count} machines"

    def start_clouds(self, stack: ExitStack) -> None:
        example = self.example
        vendors = example.vendors()
        for vendor in sorted(vendors):
            self.clouds[vendor] = Cloud(self.quorate, vendor, example, stack)
            self.environment |= self.clouds[vendor].endpoints()
        if "ovh" in vendors:
            example.notes.append("the OVHcloud Secret has OpenStack credentials instead of an OAuth2 client")
        key = self.directory / ".ssh/id_ed25519"
        key.parent.mkdir()
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", key], check=True)
        found = secrets(example, self.clouds, RSA_KEY.read_text(), key.read_text())
        (self.directory / "secrets.yaml").write_text(yaml.safe_dump_all(found))

    def apply(self, steps: list[Json]) -> None:
        """Applies the original until only kubeadm is left, which Quorate would try again for minutes."""
        kinds = BEFORE_KUBEADM | {"links"}
        waiting = {f"create {it['resource']}  " for it in steps if it["verb"] == "create" and it["kind"] in kinds} | {KUBEADM}
        # The stand-in machines never run the agent, so a small file saves reading the binary.
        words = ["apply", INPUT, "--cluster", self.example.cluster["name"], "--yes", "--agent", str(HERE / "ssh")]
        command = ["timeout", "--foreground", str(TIMEOUT_S), self.quorate, *words]
        problems = []
        with (self.directory / "log").open("a") as log, subprocess.Popen(
            command, cwd=self.directory, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as process:
            log.write(f"$ quorate {' '.join(words)}\n")
            stopped = False
            for line in process.stdout or []:
                log.write(line)
                waiting = {it for it in waiting if it not in line}
                failed = "FAILED" in line and KUBEADM not in line
                if failed or line.startswith("error"):
                    problems.append(line.strip())
                if (failed or not waiting) and not stopped:
                    process.terminate()
                    stopped = True
        expect("errors of apply", problems[:3], [])
        expect("steps that apply did not reach", sorted(waiting)[:3], [])

    def check_conversion(self, steps: list[Json]) -> None:
        """Compares the machines that the converted manifest plans with those of the example."""
        specs = [it["desired"]["spec"] for it in steps if (it["verb"], it["kind"]) == ("create", "machine")]
        # The type of a flexible shape at OCI is followed by its size.
        planned = [
            (it["machine_type"].split()[0], it["image"], it["spot"], it.get("creation", {}).get("gpus", {}).get("type", ""))
            for it in specs
            if not it["existing"]
        ]
        asked = [
            (it["serverType"], it["image"], it.get("spot", False), it.get("machineSpec", {}).get("nvidiaGpuType", ""))
            for _, _, it in self.example.machines()
        ]
        expect("types, images, spot and GPUs", sorted(planned), sorted(asked))
        nodes = [it["desired"]["spec"] for it in steps if it["verb"] == "create" and it["kind"] in ("control-plane", "worker")]
        values = {value for it in nodes for _, value in it["place"]["labels"]}
        expect("label values that Kubernetes refuses", [it for it in values if not LABEL_VALUE.fullmatch(it)], [])

    def check_created(self) -> int:
        """Compares the clouds with the example, and returns the number of machines."""
        example = self.example
        for vendor, cloud in self.clouds.items():
            asked = [it.get("storageDiskSize", 50) * (role == "compute") for at, role, it in example.machines() if at == vendor]
            if vendor == "cloudrift":
                example.notes.append("no data disks at CloudRift")
                asked = [0] * len(asked)
            found = [sum(it["disksGib"]) for it in cloud.send("GET", "/_quorate/machines")["machines"]]
            expect(f"the data disk of each machine at {vendor}", sorted(found), sorted(asked))
        for balancer in example.balancers():
            dns = balancer["dns"]
            records = [name for kind, name in self.clouds[example.vendor(dns["provider"])].objects() if "record" in kind]
            for name in [dns.get("hostname", balancer["name"]), *dns.get("alternativeNames", [])]:
                expect(f"a record for {name} among {records}", any(it.startswith(name) for it in records), True)
        count = len(list(example.machines())) + sum(len(pool["nodes"]) for _, pool in example.pools("static"))
        expect("machines in the mesh", len(list(self.directory.glob("machines/*/routes"))), count)
        # The converted manifest must take over what the original has created.
        left = [f"{it['verb']} {it['resource']}" for it in self.steps(RENDERED) if it["kind"] in BEFORE_KUBEADM]
        expect("steps before kubeadm that the converted manifest still plans", left, [])
        return count

    def check_nothing_is_left(self) -> None:
        for vendor, cloud in self.clouds.items():
            expect(f"objects left at {vendor}", sorted(cloud.objects() ^ cloud.before), [])
        # The directories of deleted machines stay. Existing servers must have been reset.
        prepared = len(list(self.directory.glob("machines/*/host")))
        expect("servers that were not reset", max(0, prepared - len(list(self.example.machines()))), 0)
        files = [it for it in self.directory.rglob("*") if it.is_file() and it.name != "secrets.yaml"]
        for secret in (TOKEN.encode(), base64.b64encode(TOKEN.encode()), RSA_KEY.read_bytes().splitlines()[2]):
            expect("files with a secret", [it.name for it in files if secret in it.read_bytes()], [])
