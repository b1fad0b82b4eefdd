"""The rules within a crate: no import cycles, and no re-exports of another crate of the workspace."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

from .graphs import cycles
from .rust import Module, RustPath

Visited = frozenset[tuple[Module, str]]


@dataclass(frozen=True)
class Target:
    """What a path refers to: an item of a module or, without `item`, the module itself."""
    module: Module
    item: str | None = None


def look_up(module: Module, name: str, is_prefix: bool, visited: Visited) -> Target | None:
    """Finds a name in a module. If a function and a module share it, the prefix of a path means the module."""
    if name in module.children and is_prefix:
        return Target(module.children[name])
    if name in module.definitions and not (is_prefix and name.islower()):
        return Target(module, name)
    if (module, name) in visited:
        return None
    for leaf in module.imports:
        if leaf.name == name:
            return resolve(module, leaf.path, is_prefix, visited | {(module, name)})
    if name in module.children:
        return Target(module.children[name])
    for leaf in module.imports:
        if leaf.name == "*" and (module, leaf.path[0]) not in visited:
            inner = visited | {(module, name)}
            source = resolve(module, leaf.path, True, inner)
            if source and not source.item and (found := look_up(source.module, name, is_prefix, inner)):
                return found
    return None


def resolve(module: Module, path: RustPath, is_prefix: bool = False, visited: Visited = frozenset()) -> Target | None:
    """Follows a path through imports to its definition. Returns None if it leaves the crate."""
    for index, name in enumerate(path):
        if name == "crate":
            module = module.lineage()[0]
        elif name == "super":
            module = module.parent or module
        elif name != "self":
            found = look_up(module, name, is_prefix or index + 1 < len(path), visited)
            if not found and index > 0 and all(leaf.name != name for leaf in module.imports):
                return Target(module, name)  # A macro defines it.
            if not found or found.item:
                return found
            module = found.module
    return Target(module)


def references(root: Module) -> Iterator[tuple[Module, Module, str]]:
    """Yields the user, the definer and the name of each item, unless one's file is an ancestor of the other's."""
    files = {module: {ancestor.file for ancestor in module.lineage()} for module in root.walk()}
    for module in files:
        for path in module.mentions | {leaf.path for leaf in module.imports}:
            found = resolve(module, path)
            if found and found.item and found.module.file not in files[module] and module.file not in files[found.module]:
                yield module, found.module, found.item


def import_cycles(root: Module, kind: str, group_of: Callable[[Module], Module]) -> Iterator[str]:
    """Describes each cycle among groups of modules, with the names on each edge."""
    label = {module: str(group_of(module).file.relative_to(root.file.parent)) for module in root.walk()}
    graph: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    for user, definer, name in references(root):
        graph[label[user]][label[definer]].add(name)
    for cycle in cycles(graph):
        edges = [f"\n    {one} -> {other}: {', '.join(sorted(graph[one][other]))}"
                 for one in cycle for other in cycle if other != one and other in graph[one]]
        yield f"import cycle among {len(cycle)} {kind}{''.join(edges)}"


def file_cycles(root: Module) -> Iterator[str]:
    """Describes the cycles among files."""
    return import_cycles(root, "files", lambda module: module)


def top_module_cycles(root: Module) -> Iterator[str]:
    """Describes the cycles among top-level modules, each taken together with its descendants."""
    return import_cycles(root, "top-level modules", lambda module: module.lineage()[:2][-1])


def re_exports(root: Module, libraries: Collection[str]) -> Iterator[str]:
    """Describes each `pub use`, of any visibility, of one of the libraries."""
    for module in root.walk():
        origins = {leaf.name: leaf.path[0] for leaf in module.imports}
        for leaf in module.imports:
            if leaf.public and origins.get(leaf.path[0], leaf.path[0]) in libraries:
                yield f"{module.file.relative_to(root.file.parent)} re-exports {'::'.join(leaf.path)} from another crate"
