"""Runs that an earlier release has started move to code that is deployed after the upgrade."""

import pytest

from konik.api.pb.repairs_pb2 import RepairAction
from tests.migrations.cluster import KEY, ROOT, Cluster, compiled
from tests.migrations.programs import HEADER

SOURCE = f"""{HEADER}
@dataclass
class Item:
    units: int
@task
def reserve(item: Item) -> int:
    return item.units
def signed(text: str) -> None:
    signature: Annotated[str, Var(masked=True)] = text + "!"
    note(signature)
@workflow(name="flow")
def flow(key: str, count: int) -> int:
    total = reserve(Item(count))
    pass
    paid.wait(key)
    count += total
    paid.wait(key)
    return count
"""
EDITS = {
    "optional parameter": ("item: Item)", "item: Item, is_urgent: bool = False)"),
    "field": ("    units: int", "    units: int\n    remark: str = ''"),
    "option": ("@task", "@task(retries=7)"),
    "renamed local": ("total", "amount"),
    "renamed parameter": ("count", "units"),
}


def upgraded(version, source=SOURCE):
    cluster = Cluster(version)
    cluster.start(cluster.register(compiled(source)), {"key": KEY, "count": 1})
    cluster.play([(60, "upgrade", version)])
    return cluster


def consents(cluster, source):
    code = cluster.register(compiled(source))
    verdict = cluster.migrate(ROOT, RepairAction.Migrate(wf_spec_id=code.specs["flow"]))
    return [] if verdict.moves else [each.consent or each.text for each in verdict.findings]


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("edit", EDITS)
def test_a_harmless_edit_needs_no_consent(version, edit):
    assert consents(upgraded(version), SOURCE.replace(*EDITS[edit])) == []


@pytest.mark.parametrize("line", ["signed(key)", "if total == 1: restart(key, total + 1)"])
@pytest.mark.parametrize("edit", EDITS)
def test_the_same_code_needs_no_record_of_masks_or_restarts(line, edit):
    source = SOURCE.replace("    pass", f"    {line}")
    # Only those records tell whether a new field reaches a masked value or an argument of `restart`.
    assert bool(consents(upgraded(3, source), source.replace(*EDITS[edit]))) == (edit == "field")


def test_an_input_that_was_overwritten_without_being_kept_cannot_be_retraced():
    cluster = upgraded(2)
    cluster.play([(120, "send", "paid", "first")])
    assert consents(cluster, SOURCE.replace(*EDITS["option"])) == ["unchecked"]


def test_a_move_keeps_the_inputs_for_the_next_one():
    cluster = upgraded(2)
    assert consents(cluster, SOURCE.replace(*EDITS["renamed local"])) == []
    cluster.play([(120, "send", "paid", "first")])
    assert consents(cluster, SOURCE.replace(*EDITS["option"])) == []
    assert cluster.variables()["count"] == "2"


def test_a_past_compensation_can_gain_an_optional_parameter():
    source = SOURCE.replace("    pass", "    undo(reserve, Item(2))\n    if key: note(str(1 // (count - 1)))")
    cluster = upgraded(3, source)
    target = cluster.register(compiled(source.replace(*EDITS["optional parameter"]))).specs["flow"]
    assert cluster.migrate(ROOT, RepairAction.Migrate(wf_spec_id=target, failed=True)).moves
