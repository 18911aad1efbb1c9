"""Searches in a directed graph, which maps each node to its successors.

Every process that plans a read needs them, and importing networkx would take longer than the planning.

>>> graph = {"a": ["b"], "b": ["c"], "c": ["b", "d"], "d": []}
>>> list_reachable(graph, ["b"])
['d', 'c', 'b']
>>> [sorted(component) for component in list_components(graph)]
[['d'], ['b', 'c'], ['a']]
"""

from collections.abc import Collection, Hashable, Iterable, Mapping


def list_reachable[Node: Hashable](
    graph: Mapping[Node, Collection[Node]], starts: Iterable[Node], seen: set[Node] | None = None
) -> list[Node]:
    """List the starts and all that they lead to, in depth-first postorder. The search avoids and extends `seen`."""
    seen = set() if seen is None else seen
    finished = []
    path = []
    branches = [iter(starts)]
    while branches:
        for node in branches[-1]:
            if node not in seen:
                seen.add(node)
                path.append(node)
                branches.append(iter(graph[node]))
                break
        else:
            branches.pop()
            if path:
                finished.append(path.pop())
    return finished


def list_components[Node: Hashable](graph: Mapping[Node, Collection[Node]]) -> list[list[Node]]:
    """List the strongly connected components by Kosaraju's algorithm. Each comes after those that it leads to."""
    predecessors: dict[Node, list[Node]] = {node: [] for node in graph}
    for node, successors in graph.items():
        for successor in successors:
            predecessors[successor].append(node)
    seen: set[Node] = set()
    sinks_first = reversed(list_reachable(predecessors, graph))
    return [list_reachable(graph, [node], seen) for node in sinks_first if node not in seen]
