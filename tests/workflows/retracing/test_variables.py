"""The variables at an earlier step."""

from typing import Annotated

from konik.sdk import Var
from tests.workflows.retracing.library import note, paid, started


def test_masked_values_stay_masked_at_every_step():
    def flow(card: Annotated[str, Var(masked=True)]) -> None:
        last = card[-2:]
        size = 1
        note(last)
        paid.wait("key")
        note(str(size))

    cluster, run = started(flow, "4242")
    assert run.variables(at=note) == {"card": "*****", "last": "*****", "size": 1}
