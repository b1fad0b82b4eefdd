"""The crates of the workspace, and the rules for the dependencies among them."""

import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from .graphs import cycles, reachable

# A crate may depend on its own layer and on earlier ones. The one crate in ci/ only selects features of libraries.
LAYERS = ["ci", "engine", "sim", "backends", "cli", "bench"]


@dataclass(frozen=True)
class Crate:
    """A member of the workspace. Its dependencies are the directories of other members."""
    name: str
    dependencies: set[str]
    dev_dependencies: set[str]


Workspace = dict[str, Crate]


def read_workspace(root: Path) -> Workspace:
    """Returns the crates by their directory."""
    members = tomllib.loads((root / "Cargo.toml").read_text())["workspace"]["members"]
    manifests = {member: tomllib.loads((root / member / "Cargo.toml").read_text()) for member in sorted(members)}
    directories = {manifest["package"]["name"]: member for member, manifest in manifests.items()}

    def listed(member: str, *kinds: str) -> set[str]:
        tables = [manifests[member], *manifests[member].get("target", {}).values()]
        return {directories[name] for table in tables for kind in kinds for name in table.get(kind, {})
                if name in directories}

    return {member: Crate(name, listed(member, "dependencies", "build-dependencies"), listed(member, "dev-dependencies"))
            for name, member in directories.items()}


def layer(directory: str) -> int:
    """Returns the position of a crate's layer, counted from the lowest."""
    return LAYERS.index(directory.split("/")[0])


def dependency_problems(workspace: Workspace, directory: str) -> Iterator[str]:
    """Describes the dependencies of one crate, and of its tests, that are not allowed."""
    product = {member: crate.dependencies for member, crate in workspace.items()}
    with_tests = {member: crate.dependencies | crate.dev_dependencies for member, crate in workspace.items()}
    for cycle in cycles(with_tests):
        if directory in cycle:
            yield f"is in a dependency cycle: {', '.join(cycle)}"
    for other in sorted(with_tests[directory]):
        if layer(other) > layer(directory):
            yield f"depends on {other}, which is in a higher layer"
        forbidden = sorted(built for built in {other} | reachable(product, other)
                           if built == "engine/reconcile" or built.startswith("sim/"))
        if forbidden and directory.startswith("backends/adapters/"):
            yield f"is an adapter, but its dependency on {other} builds {', '.join(forbidden)}"
