"""Finds the InputManifests in a directory of documentation, and reads what they ask for without Quorate's help."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

Json = dict[str, Any]

KIND = re.compile(r"^[ \t]*kind: *[\"']?InputManifest\b", re.M)
FENCE = re.compile(r"^[ \t]*```[^\n]*\n(.*?)^[ \t]*```", re.M | re.S)
HERE_DOCUMENT = re.compile(r"<<-?'?EOF'?\n(.*?)^EOF", re.M | re.S)
ZONE = "example.com"
# What cannot be applied as it is written, its replacement, and the reason.
REPLACEMENTS = [
    ("<your-namespace>", "claudie", "placeholder"),
    ("<your-domain>", ZONE, "placeholder"),
    ("dns-zone", ZONE, "placeholder"),
    ("europe-west1-a", "europe-west1-b", "Google Cloud has no such zone"),
    ("t1-le-2", "b3-8", "not in Quorate's list of OVHcloud flavors"),
]


@dataclass
class Example:
    """One cluster of an InputManifest, or an InputManifest that has none."""

    name: str
    text: str
    notes: list[str]
    spec: Json = field(default_factory=dict)
    cluster: Json = field(default_factory=dict)
    # Why no tool could build it.
    invalid: str = ""

    def vendor(self, provider: str) -> str:
        return next(it["providerType"] for it in self.spec["providers"] if it["name"] == provider)

    def vendors(self) -> set[str]:
        return {it["providerType"] for it in self.spec.get("providers") or []}

    def balancers(self) -> list[Json]:
        return [it for it in listed(self.spec, "loadBalancers", "clusters") if it["targetedK8s"] == self.cluster["name"]]

    def dns_vendors(self) -> set[str]:
        return {self.vendor(it["dns"]["provider"]) for it in self.balancers()}

    def pools(self, kind: str) -> Iterator[tuple[str, Json]]:
        """Each use of a `dynamic` or `static` pool, with its role."""
        uses = [(role, name) for role in ("control", "compute") for name in listed(self.cluster, "pools", role)]
        uses += [("balancer", name) for it in self.balancers() for name in it["pools"]]
        pools = {it["name"]: it for it in listed(self.spec, "nodePools", kind)}
        return ((role, pools[name]) for role, name in uses if name in pools)

    def machines(self) -> Iterator[tuple[str, str, Json]]:
        """The vendor, the role and the pool of each machine to create."""
        for role, pool in self.pools("dynamic"):
            count = pool["autoscaler"]["min"] if "autoscaler" in pool else pool["count"]
            yield from [(self.vendor(pool["providerSpec"]["name"]), role, pool)] * count


def listed(parent: Json, section: str, key: str) -> list[Any]:
    return (parent.get(section) or {}).get(key) or []


def read(name: str, text: str) -> Iterator[Example]:
    notes = []
    for old, new, reason in REPLACEMENTS:
        text, count = re.subn(rf"(?<=: ){re.escape(old)}(?!\S)", new, text)
        if count:
            notes.append(f"{old} -> {new} ({reason})")
    try:
        manifests = [it for it in yaml.safe_load_all(text) if isinstance(it, dict) and it.get("kind") == "InputManifest"]
    except yaml.MarkedYAMLError as error:
        yield Example(name, text, [], invalid=f"it is not YAML: {error.problem}")
        return
    if len(manifests) != 1:
        raise SystemExit(f"{name}: expected one InputManifest in the code block, and found {len(manifests)}")
    spec = manifests[0].get("spec") or {}
    clusters = listed(spec, "kubernetes", "clusters")
    if not clusters:
        yield Example(name, text, [], invalid="it has no cluster in spec.kubernetes")
    for cluster in clusters:
        invalid = "" if listed(cluster, "pools", "control") else "it has no control plane pool"
        title = f"{name} {cluster['name']}" if len(clusters) > 1 else name
        yield Example(title, text, list(notes), spec, cluster, invalid)


def find(directory: Path) -> Iterator[Example]:
    for path in sorted(it for it in directory.rglob("*") if it.suffix in (".md", ".yaml", ".yml")):
        text = path.read_text(encoding="utf-8-sig")
        blocks = [(it.start(1), it[1]) for it in FENCE.finditer(text)] if path.suffix == ".md" else [(0, text)]
        blocks = [(start, textwrap.dedent(block)) for start, block in blocks if KIND.search(block)]
        if len(blocks) != len(KIND.findall(text)):
            raise SystemExit(f"{path}: each InputManifest must be in a code block of its own")
        for start, block in blocks:
            line = text.count("\n", 0, start) + 1
            inner = HERE_DOCUMENT.search(block)
            yield from read(f"{path.relative_to(directory)}:{line}", inner[1] if inner else block)
