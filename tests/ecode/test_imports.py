"""The stages of the language do not import each other in a circle."""

import networkx as nx

from tests.test_layers import SOURCES, imports, is_in


def test_the_typed_tree_imports_no_later_stage():
    graph = nx.DiGraph({module: list(imports(module)) for module in SOURCES if is_in(module, "ecode")})
    reached = nx.descendants(graph, "ecode.typed.statements")
    assert "ecode.in_a_row" in reached
    assert reached.isdisjoint({"ecode.program", "ecode.outcome", "ecode.typed_to_numba", "ecode.columns"})
