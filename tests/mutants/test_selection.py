"""A mutant runs again only if its definition, its module or its test has changed."""

from pathlib import Path

import pytest

from tests.mutants.__main__ import MUTANTS, ROOT
from tests.mutants.mutant import Mutant
from tests.mutants.selection import Selection
from tests.thorough.repositories import repository, write

MUTANT = Mutant("a rule", "konik.cluster.rule", "<", "<=", "scenarios/test_rule.py::test[story]")
USED = {
    "cluster/rule.py": "",
    "tests/scenarios/test_rule.py": "from tests.shared import (\n    helper,\n)",
    "tests/shared/helper.py": "import tests.shared.deeper",
    "tests/shared/deeper.py": "",
    "tests/scenarios/conftest.py": "",
    "tests/scenarios/story.txt": "",
}


@pytest.fixture
def root(tmp_path: Path) -> Path:
    definitions = f"from tests.mutants.mutant import Mutant\nMUTANTS = ({MUTANT},)"
    return repository(tmp_path, USED | {"tests/mutants/rules.py": definitions})


@pytest.mark.parametrize("since", [None, "first"])
@pytest.mark.parametrize("changed", [*USED, "cluster/other.py", "tests/mutants/rules.py"])
def test_only_its_own_files_and_definition_make_a_mutant_run(root, changed, since):
    if since is None:
        Selection(root).record(MUTANT, is_noticed=True)
    write(root, {changed: "edited"})
    selection = Selection(root, since)
    assert selection.must_run(MUTANT) == (changed in USED)
    assert selection.must_run(MUTANT._replace(broken=">"))


def test_a_mutant_that_was_not_noticed_runs_again(root):
    Selection(root).record(MUTANT, is_noticed=False)
    assert Selection(root, "first").must_run(MUTANT)


def test_a_mutant_is_not_recorded_if_its_files_change_meanwhile(root):
    selection = Selection(root)
    write(root, {"cluster/rule.py": "edited"})
    selection.record(MUTANT, is_noticed=True)
    assert selection.must_run(MUTANT)


def test_each_mutant_depends_on_the_file_that_it_breaks():
    selection = Selection(ROOT)
    for mutant in MUTANTS:
        assert any(mutant.sound in (ROOT / path).read_text() for path in sorted(selection.dependencies(mutant)))
