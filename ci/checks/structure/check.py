"""Applies all rules to a workspace."""

from collections.abc import Iterator
from pathlib import Path

from .crates import dependency_problems, read_workspace
from .diagram import diagram_problems
from .imports import file_cycles, re_exports, top_module_cycles
from .rust import read_crate


def problems(root: Path, only: list[Path]) -> Iterator[str]:
    """Checks the crates that are in, or contain, the directories `only`. Without any, it checks everything."""
    workspace = read_workspace(root)
    libraries = {crate.name.replace("-", "_") for crate in workspace.values()}
    selected = set() if only else set(workspace)
    for path in only:
        crates = {member for member in workspace if (root / member).is_relative_to(path) or path.is_relative_to(root / member)}
        selected |= crates
        if not crates:
            yield f"{path}: contains no crate of the workspace"
    for directory in sorted(selected):
        found = list(dependency_problems(workspace, directory))
        for module in read_crate(root / directory):
            found += [*file_cycles(module), *re_exports(module, libraries)]
            if directory.startswith("engine/"):
                found += top_module_cycles(module)
        yield from (f"{directory}: {problem}" for problem in found)
    if not only:
        page = (root / "ARCHITECTURE.md").read_text()
        yield from (f"ARCHITECTURE.md: {problem}" for problem in diagram_problems(workspace, page))
