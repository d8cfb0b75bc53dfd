"""import-linter compares siblings only, so it misses a cycle between a module and the `__init__.py` of its package."""

from graphlib import TopologicalSorter

import grimp

PACKAGES = ("api", "bench", "cluster", "httpclient", "objectstore", "sdk", "server", "statemachine", "testing")


def test_no_module_is_part_of_an_import_cycle():
    graph = grimp.build_graph(*(f"konik.{package}" for package in PACKAGES), cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert sum(map(len, imports.values())) > 1000
    TopologicalSorter(imports).prepare()  # Raises CycleError, which names the modules.
