"""The compiler warns of a masked string that becomes part of a workflow's code."""

import pytest

from tests.workflows.shop import release

PROGRAM = """
from typing import Annotated

from konik.sdk import Var, task, workflow

Secret, PHRASE = Annotated[str, Var(masked=True)], "sesame"

@task
def plain(text: str) -> None: ...

@task
def masked(text: Secret) -> None: ...

@workflow
def flow(given: Secret) -> None:
    {}
"""


@pytest.mark.parametrize(
    ("statement", "count"),
    [
        ("masked(PHRASE)", 1),
        ("kept: Secret = PHRASE; plain(kept)", 1),
        ("plain(PHRASE); masked(given); masked('')", 0),
    ],
)
def test_a_constant_for_a_masked_place_causes_a_warning(statement, count, tmp_path, recwarn):
    release(PROGRAM.format(statement), tmp_path).flow.compile()
    messages = [str(each.message) for each in recwarn if each.category is UserWarning]
    assert ["in the compiled code" in each for each in messages] == [True] * count
    assert "sesame" not in str(messages)
