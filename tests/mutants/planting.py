"""Runs a mutant's test in a process that imports one module with the bug in it."""

import gc
import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path
from types import CodeType, ModuleType

import pytest

from tests.mutants.mutant import Mutant

PYTEST_OPTIONS = ("-q", "-x", "-m", "", "-p", "no:cacheprovider")
SEEDS_MAX = 40
"""A simulation must notice its mutant within this many seeds."""
WAIT_SECONDS_MAX = 3
"""How long a test waits for something that the mutant prevents."""


class BrokenLoader(SourceFileLoader):
    def __init__(self, mutant: Mutant, path: str) -> None:
        super().__init__(mutant.module, path)
        self._mutant = mutant

    def get_code(self, fullname: str) -> CodeType:
        return compile(self._mutant.breaks(self.get_data(self.path).decode()), self.path, "exec")


class Finder:
    """Finds the mutant's module through the other finders, and gives it the loader that breaks it."""

    def __init__(self, mutant: Mutant) -> None:
        self._mutant = mutant

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name != self._mutant.module:
            return None
        others = (finder for finder in sys.meta_path if finder is not self)
        spec = next(spec for spec in (finder.find_spec(name, path, target) for finder in others) if spec is not None)
        assert spec.origin is not None
        spec.loader = BrokenLoader(self._mutant, spec.origin)
        return spec


class GeneralPath:
    """A pytest plugin that turns the straight path off in every machine, because it would bypass the bug."""

    def pytest_configure(self) -> None:
        from konik.statemachine.machine import Machine  # Only now, so that it imports the broken module.

        initialise = Machine.__init__
        Machine.__init__ = lambda *arguments, **options: initialise(*arguments, **options | {"straight": False})


def run_test(mutant: Mutant, log: Path) -> None:
    """Writes pytest's output to `log`, and exits with pytest's exit code."""
    with log.open("wb") as output:
        for stream in (sys.stdout, sys.stderr):
            os.dup2(output.fileno(), stream.fileno())
    if mutant.module in sys.modules:
        print(f"{mutant.module} was imported before the fork, so it cannot be broken")
        sys.exit(pytest.ExitCode.USAGE_ERROR)
    gc.freeze()  # A collection would touch, and so copy, every page that is shared with the parent.
    sys.meta_path.insert(0, Finder(mutant))
    os.environ.update(
        KONIK_FIRST_SEED=str(mutant.first_seed),
        KONIK_SEEDS=str(SEEDS_MAX),
        KONIK_TEST_SECONDS_MAX=str(WAIT_SECONDS_MAX),
    )
    # The plugins were imported before the fork, which pytest would warn of.
    options = (*PYTEST_OPTIONS, "--tb=line", "-W", "ignore::pytest.PytestAssertRewriteWarning")
    is_general = mutant.module.startswith("konik.statemachine.") and ".straight." not in mutant.module
    sys.exit(pytest.main([*options, f"tests/{mutant.test}"], [GeneralPath()] if is_general else []))
