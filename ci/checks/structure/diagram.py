"""The Mermaid diagram of the crates in ARCHITECTURE.md."""

import difflib
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from .crates import Workspace, layer
from .graphs import reachable, transitive_reduction

MAX_LINES = 40


def draw(workspace: Workspace) -> list[str]:
    """Draws the crates that the binary is built from, without the dependencies that others imply."""
    everything = {directory: crate.dependencies - {"ci/features"} for directory, crate in workspace.items()}
    product = sorted({"cli"} | reachable(everything, "cli"), key=lambda directory: (-layer(directory), directory))
    reduced = transitive_reduction({directory: everything[directory] for directory in product})

    def names(directories: Iterable[str]) -> list[str]:
        return sorted(workspace[directory].name.removeprefix("quorate-") for directory in directories)

    groups: dict[str, list[str]] = defaultdict(list)
    users: dict[str, list[str]] = defaultdict(list)
    for directory in product:
        groups[directory.rpartition("/")[0] or directory].append(directory)
        users[" & ".join(names(reduced[directory]))].append(directory)
    return ["flowchart TD",
            *(f'  subgraph "{group}/"; {"; ".join(names(members))}; end' for group, members in groups.items()),
            *(f"  {' & '.join(names(members))} --> {used}" for used, members in users.items() if used)]


def diagram_problems(workspace: Workspace, page: str) -> Iterator[str]:
    """Compares the diagram on a Markdown page with the workspace."""
    expected = draw(workspace)
    diagrams = re.findall(r"^```mermaid\n(.*?)^```", page, re.S | re.M)
    if len(expected) > MAX_LINES:
        yield f"the diagram needs {len(expected)} lines, and the limit is {MAX_LINES}"
    if len(diagrams) != 1:
        yield f"expected one Mermaid diagram, found {len(diagrams)}; `ci/structure --diagram` prints it"
    elif changes := [line for line in difflib.ndiff(diagrams[0].splitlines(), expected) if line[0] in "+-"]:
        yield "\n    ".join(["the diagram is out of date; `ci/structure --diagram` prints the current one", *changes])
