"""Algorithms for small directed graphs."""

from collections.abc import Iterable, Mapping

Graph = Mapping[str, Iterable[str]]


def reachable(graph: Graph, start: str) -> set[str]:
    """Returns the nodes at the end of a path of one or more edges from `start`."""
    found: set[str] = set()
    pending = [start]
    while pending:
        new = set(graph.get(pending.pop(), ())) - found
        found |= new
        pending += new
    return found


def cycles(graph: Graph) -> list[tuple[str, ...]]:
    """Returns the groups of two or more nodes that all reach each other."""
    reach = {node: reachable(graph, node) for node in graph}
    groups = {tuple(sorted(other for other in reach[node] if node in reach.get(other, ()))) for node in graph}
    return sorted(group for group in groups if len(group) > 1)


def transitive_reduction(graph: Graph) -> dict[str, set[str]]:
    """Returns an acyclic graph without the edges that a longer path implies."""
    return {node: set(others).difference(*(reachable(graph, other) for other in others))
            for node, others in graph.items()}
