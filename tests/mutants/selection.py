"""Finds the mutants whose definition, module or test has changed since their test last noticed them."""

import sys
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

from tests.mutants.mutant import Mutant
from tests.thorough.records import RECORDS
from tests.thorough.sources import Sources

UNNOTICED = "not noticed"


class Selection:
    def __init__(self, root: Path, since: str | None = None) -> None:
        self._root, self._sources = root, Sources(root, since)
        self._defined_then = set(self._definitions_then()) if since else set()

    def must_run(self, mutant: Mutant) -> bool:
        recorded = path.read_text() if (path := self._record(mutant)).exists() else None
        if recorded == UNNOTICED:
            return True
        is_unchanged = mutant in self._defined_then and self._sources.are_unchanged(self.dependencies(mutant))
        return not is_unchanged and recorded != self._digest(mutant)

    def record(self, mutant: Mutant, is_noticed: bool) -> None:
        if is_noticed and not self._sources.are_current(self.dependencies(mutant)):
            return
        (path := self._record(mutant)).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self._digest(mutant) if is_noticed else UNNOTICED)

    def dependencies(self, mutant: Mutant) -> set[str]:
        """Returns the mutant's module, its test with the test modules that it uses, and its scenario if it has one."""
        module = mutant.module.removeprefix("konik.").replace(".", "/")
        test, case = f"tests/{mutant.test.partition('::')[0]}", mutant.test.partition("[")[2].removesuffix("]")
        # The top conftest imports the harness for real processes, in which no mutant is planted.
        conftests = self._sources.conftests([test]) - {"tests/conftest.py"}
        others = {f"{module}.py", f"{module}/__init__.py", f"tests/scenarios/{case}.txt"} & self._sources.paths
        return others | self._sources.with_imports({test, "tests/mutants/planting.py", *conftests})

    def _definitions_then(self) -> Iterator[Mutant]:
        for path in self._sources.matching(["tests/mutants/*.py"]) - {"tests/mutants/__main__.py"}:
            if "\nMUTANTS = " in (text := self._sources.text_then(path)):
                exec(text, names := {})
                yield from names["MUTANTS"]

    def _digest(self, mutant: Mutant) -> str:
        return _hash(repr((sys.version, mutant, self._sources.hashes(self.dependencies(mutant)))))

    def _record(self, mutant: Mutant) -> Path:
        return self._root / RECORDS / "mutants" / _hash(mutant.rule)


def _hash(text: str) -> str:
    return sha256(text.encode()).hexdigest()
