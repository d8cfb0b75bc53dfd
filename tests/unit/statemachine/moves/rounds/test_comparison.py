import functools
import json
import os
import subprocess
import sys

import pytest

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.sdk.compiler import effects
from konik.statemachine.moves.analysis.rounds import budget, objects
from konik.statemachine.moves.analysis.rounds.comparison import compare
from konik.statemachine.version.released.rounds import comparison as released
from tests.releases.history import SINCE_0_2, release
from tests.samples import fuzzed, sample
from tests.unit.statemachine.moves.rounds.edits import EDITS, Edit
from tests.unit.statemachine.moves.rounds.plans import COMPILE, compared, plan_of, planned, summary


def remarks_of(comparison):
    notes = (note for each in comparison.loops.values() if each.carry for note in each.carry.notes)
    return [each.text for each in (*comparison.obstacles, *comparison.notes, *notes)]


def check(edit, old):
    found = compare(old, plan_of(edit.source(True)))
    remarks = remarks_of(found)
    assert [text for text in remarks if not any(part in text for part in edit.remarks)] == []
    assert [part for part in edit.remarks if not any(part in text for text in remarks)] == []
    expected = [set(filter(None, each.strip().split(", "))) for each in edit.variables.split("|")]
    assert (list(map(summary, found.loops.values())) or [set()]) == expected


@pytest.mark.slow
@pytest.mark.parametrize("name", sample(EDITS, every=8))
def test_an_edit(name):
    check(EDITS[name], plan_of(EDITS[name].source(False)))


SINCE_0_3 = ("Limit(", "TABLE", "collect(", "restart(")


def edits_for(commit):
    missing = SINCE_0_3 if commit == SINCE_0_2[0] else ()
    return [name for name, edit in EDITS.items() if not any(each in edit.text for each in missing)]


@functools.cache
def compiled_by(commit):
    old, sources = release(commit), json.dumps([EDITS[name].source(False) for name in edits_for(commit)])
    output = subprocess.check_output([old.python, "-c", COMPILE], input=sources, text=True, cwd=old.directory)
    return dict(zip(edits_for(commit), map(bytes.fromhex, output.split()), strict=True))


@pytest.mark.slow
@pytest.mark.sampled(40)
@pytest.mark.parametrize(("commit", "name"), [(commit, name) for commit in SINCE_0_2 for name in edits_for(commit)])
def test_an_edit_of_code_that_a_release_has_compiled(commit, name):
    check(EDITS[name], planned(PutWfSpecRequest.FromString(compiled_by(commit)[name])))


def test_the_report_names_lines_and_first_values():
    (loop,) = compared("a price and a counter").loops.values()
    lines, added = EDITS["a price and a counter"].source(True).splitlines(), loop.carry.variables[-1]
    assert (added.source, added.place) == ("reminders = 0", f"flows.py:{lines.index('    reminders = 0') + 1}")
    assert (loop.carry.source, loop.carry.place) == ("while True", f"flows.py:{lines.index('    while True:') + 1}")


def test_a_variable_that_an_operator_has_set_is_kept():
    (loop,) = compared("a price and a counter").loops.values()
    assert "kept price" in summary(loop.after_set(["price"]))


def test_a_variable_that_an_operator_has_set_is_not_dropped():
    (loop,) = compared("a renamed input").loops.values()
    (obstacle,) = loop.after_set(["cents"]).obstacles
    assert "an operator has set `cents`" in obstacle.text


@pytest.mark.parametrize(("step", "is_renamed"), [("charge", True), ("bill", False)])
def test_a_value_that_an_operator_has_set_follows_only_a_rename(step, is_renamed):
    edit = Edit(f"<<price|cents>> = 5\nwhile True:\n    <<charge(price)|{step}(cents)>>\n")
    (loop,) = compare(plan_of(edit.source(False)), plan_of(edit.source(True))).loops.values()
    assert summary(loop.after_set(["price"])) == {"kept cents" if is_renamed else "stays"}


@pytest.mark.slow
@pytest.mark.parametrize("stride", [8, *fuzzed(1)])
def test_results_and_costs_do_not_depend_on_the_hash_seed(stride):
    module = "tests.unit.statemachine.moves.rounds.plans"
    command = [sys.executable, "-c", f"from {module} import *; print(*map(compared, list(EDITS)[::{stride}]))"]
    first, second = (subprocess.check_output(command, env=os.environ | {"PYTHONHASHSEED": seed}) for seed in "12")
    assert first == second


@pytest.mark.parametrize(("end", "kind"), [("raise", "recomputed"), ("pass", "kept")])
def test_an_except_block_that_raises_does_not_count_for_a_first_value(end, kind):
    attempt = f"n = look()\ntry:\n    n = 5 // n\nexcept ZeroDivisionError:\n    price += 1\n    {end}\n"
    edit = Edit(f"price = <<1|2>>\n{attempt}while True:\n    charge(price)\n")
    (loop,) = compare(plan_of(edit.source(False)), plan_of(edit.source(True))).loops.values()
    assert f"{kind} price" in summary(loop)


def test_the_work_is_bounded(monkeypatch):
    monkeypatch.setattr(budget, "VISITS_MAX", 50_000)
    helpers = "".join(f"def f{n + 1}(x):\n    return f{n}(x) + f{n}(x)\n" for n in range(12))
    plan = plan_of(Edit(f"def f0(x):\n    return x\n{helpers}---\nwhile True:\n    tell(f12(who))\n").source(True))
    (obstacle,) = compare(plan, plan).obstacles
    assert "too complex" in obstacle.text


def test_results_and_costs_do_not_depend_on_what_was_compared_before():
    name = "a new key"
    old, new = (plan_of(EDITS[name].source(is_new)) for is_new in (False, True))
    compare(new, old)
    assert compare(old, new) == compared(name)


@pytest.mark.slow
def test_a_large_workflow_fits_the_budget_and_one_of_its_loops_costs_less():
    lines = [f"v{n} = [{n}]\n" for n in range(100)]
    lines += ("while look():\n" * (n % 20 == 0) + f"    v{n % 30}.append(charge(len(v{n // 2})))\n" for n in range(200))
    plan = plan_of(Edit("".join(lines)).source(True))
    assert [bool(each.carry) for each in compare(plan, plan).loops.values()] == [True] * 10
    whole = released.compare(plan, plan)
    assert [bool(each.carry) for each in whole.loops.values()] == [True] * 10
    one = released.compare(plan, plan, head=(head := list(whole.loops)[4]))
    assert one.loops == {head: whole.loops[head]}
    assert one.cost < whole.cost * 2 // 3


def test_the_analysis_knows_every_method_that_mutates():
    assert objects.MUTATORS == effects.MUTATORS
