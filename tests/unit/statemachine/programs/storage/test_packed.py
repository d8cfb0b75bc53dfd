"""Values that stay JSON text behave like Python's objects, also with aliases and across steps."""

import json
from random import Random

import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.programs.session import Session
from konik.statemachine.programs.storage.packing import OPENINGS_MAX, Packing
from konik.statemachine.values.text import json_text
from tests.samples import sample
from tests.unit.statemachine.programs.harness import MODULE, PythonRun, described, linked
from tests.unit.statemachine.programs.samples import NAMES, Item, Order, Point
from tests.unit.statemachine.programs.storage.references import check_reference_counts

ITEM = ["record", "Item"]
TYPES = {
    "a": ["list", ITEM],
    "b": ["dict", "str", ["list", ["record", "Order"]]],
    "c": ["tuple", ["vartuple", ITEM], ["union", ["record", "Point"], "none"], "any"],
    "r": ITEM,
}

CHANGES = """
pass
pass
n = len(a) + len(b) + len(c[0])
n = sum(_x.count for _x in a)
n = [_x.lines[0] for _x in b['k']][0] + c[1].x + len(c[2]['deep'])
r = a[n % len(a)]
r = c[0][n % len(c[0])]
r = Item('own', n)
r.count += 1
a[n % len(a)].name = 'x' * n
a[n % len(a)] = r
a.append(r)
a.append(a[0])
a.append(c[0][0])
len(a) > 1 and a.pop()
len(a) > 1 and a.pop(0)
a.reverse()
a = a[:]
a = [r, r]
a = list(c[0])
a = [copy.copy(_x) for _x in a]
a = copy.deepcopy(a)
b[str(n)] = b['k']
b[str(n)] = [b['k'][0]]
b.pop('other', None)
b['k'][n % len(b['k'])].lines.append(n)
b['k'][0].lines = b['k'][-1].lines
b['k'].append(b['k'][0].model_copy())
b = dict(b)
c[0][n % len(c[0])].count -= 1
c = ((r, a[0]), c[1], c[2])
c[2]['deep'][0]['list'].append(n)
c[2][str(n)] = c[2]['deep'][0]
kept = iter(a)
kept = a
kept = (r,)
kept = ValueError(r)
kept = c[2]['deep'][0]['list']
kept = None
""".strip().splitlines()


def python_value(name, size):
    items = [Item(f"item {number}", number) for number in range(size)]
    orders = [Order(id=f"o-{number}", lines=[number, 1]) for number in range(size)]
    untyped = {"deep": [{"list": list(range(size))}, None, 1.5], "text": "<é>"}
    return {"a": items, "b": {"k": orders, "other": []}, "c": (tuple(items), Point(1, 2), untyped), "r": items[0]}[name]


def as_json(value):
    return json_text.normalise(json.dumps(value, default=vars))


def receive(run, name, value):
    """Returns the program that assigns the value as a step's result."""
    text = as_json(value)
    run.host.step_output = VariableValue(json_arr=text) if text[0] == "[" else VariableValue(json_obj=text)
    return MODULE.statements(json.dumps([["assign", ["var", name], ["output", TYPES[name]]]]))


def sent(session, name):
    value = session.evaluate(MODULE.expression(json.dumps(["encode", ["var", name], TYPES[name]])), 0)
    return value.json_arr or value.json_obj


@pytest.mark.slow
@pytest.mark.sampled(1)
@pytest.mark.parametrize("seed", sample(range(150), every=150))
def test_random_changes_of_results_match_python(seed):
    random, run, python = Random(seed), PythonRun(), dict(NAMES)
    for step in range(120):
        session = Session(MODULE, run.host)
        for name in TYPES if step == 0 else random.sample(sorted(TYPES), random.choice((0, 0, 1, 2))):
            python[name] = python_value(name, random.choice((1, 3, 40, 70)))
            session.run(receive(run, name, python[name]), 0)
        for change in random.choices(CHANGES, k=random.randrange(4)):
            source = f"n = {random.randrange(80)}\n{change}"
            session.run(linked(source), 0)
            exec(source, python)
        if random.random() < 0.3:
            assert sent(session, name := random.choice(sorted(TYPES))) == as_json(python[name])
        session.commit()
        assert [described(run[name]) for name in TYPES] == [described(python[name]) for name in TYPES]
    check_reference_counts(run)
    assert run.step("a, b, c, r, kept = 0, 0, 0, 0, 0") == 0
    check_reference_counts(run)
    assert [key for key in run.host.cells if key[:1] in b"ot"] == []


@pytest.mark.parametrize("size", [3, 34])
def test_restoring_the_items_of_a_page_late_changes_neither_bytes_nor_fuel(size, monkeypatch):
    def history():
        run, random = PythonRun(), Random(size)
        for name in TYPES:
            run.session(receive(run, name, python_value(name, size)))
        # The second `pop` leaves one page, which only the commit loads.
        for change in ["a.pop()", "a.pop()", *random.sample(CHANGES, len(CHANGES))]:
            session = Session(MODULE, run.host)
            session.run(linked(f"n = {random.randrange(80)}\n{change}"), 0)
            session.commit()
            yield session.meter.used, dict(run.host.cells)

    late = list(history())
    monkeypatch.setattr(Packing, "postpone_item", Packing.load_item)
    assert late == list(history())


def test_a_short_result_is_stored_inside_its_name():
    run = PythonRun()
    run.session(receive(run, "a", python_value("a", 5)), linked("n = sum(_x.count for _x in a)"))
    assert [key for key in run.host.cells if key[:1] in b"ot"] == []
    assert run["n"] == 10


def test_a_long_result_is_stored_in_pages_only_after_several_steps_have_opened_it():
    run = PythonRun()
    run.session(receive(run, "a", python_value("a", 3_200)))
    for _ in range(OPENINGS_MAX):
        assert run.step("n = a[7].count") == 0
        assert len(run.host.cells) == 5
    run.step("n = a[7].count")
    assert len(run.host.cells) == 104
    run.host.bytes_read = 0
    run.step("n = a[70].count")
    assert run["n"] == 70
    assert run.host.bytes_read < 8_000


def test_a_change_of_a_record_inside_a_stored_page_is_kept():
    run = PythonRun()
    run.session(receive(run, "a", python_value("a", 100)), linked("a.pop()"))
    run.step("a[40].count = -1")
    run.step("r = a[70]")
    run.step("r.count = -2")
    assert [item.count for item in run["a"] if item.count < 0] == [-1, -2]
