"""Python 3.15's `lazy import`."""

from types import SimpleNamespace

from konik.sdk import lazy_imports
from konik.testing import Cluster
from tests.workflows.python import module_of


def test_only_the_lazy_names_of_the_workflow_are_imported(monkeypatch):
    monkeypatch.setattr(lazy_imports, "_LAZY_IMPORT", SimpleNamespace)  # Earlier Pythons lack the real class.
    module = module_of("""
from types import SimpleNamespace
from konik.sdk import workflow
imported = []
math = SimpleNamespace(resolve=lambda: __import__("math"))
unused = SimpleNamespace(resolve=lambda: imported.append(1))

@workflow
def half(number: int) -> int:
    return math.floor(number / 2)
""")
    assert Cluster(module.half).start(module.half, 3).result == 1 and not module.imported
