import pytest

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.rounds.comparison import compare
from tests.migrations.cluster import compiled
from tests.unit.statemachine.plan.rounds.edits import EDITS


def plan_of(source):
    request = compiled(source).compiled.request
    fields = ("thread_specs", "entrypoint_thread_name", "module", "sources")
    return Plan(WfSpec(**{name: getattr(request, name) for name in fields}))


def summary(verdict):
    if (carry := verdict.carry) is None:
        return {"stays"}
    variables = {f"{each.kind} {each.name}" for each in carry.variables}
    return variables | {each.consent for each in carry.consents} | ({"early"} if carry.waits else set())


def remarks_of(comparison):
    notes = (note for each in comparison.loops.values() if each.carry for note in each.carry.notes)
    return [each.text for each in (*comparison.obstacles, *comparison.notes, *notes)]


@pytest.mark.parametrize("name", EDITS)
def test_an_edit(name):
    edit = EDITS[name]
    found = compare(plan_of(edit.source(False)), plan_of(edit.source(True)))
    remarks = remarks_of(found)
    assert [text for text in remarks if not any(part in text for part in edit.remarks)] == []
    assert [part for part in edit.remarks if not any(part in text for text in remarks)] == []
    expected = [set(filter(None, each.strip().split(", "))) for each in edit.variables.split("|")]
    assert (list(map(summary, found.loops.values())) or [set()]) == expected
