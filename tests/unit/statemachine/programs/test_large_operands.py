"""Operations on large operands give Python's results for proportional fuel, and can be suspended."""

import json
from itertools import product
from random import Random

import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import yielding
from konik.statemachine.programs import documents
from konik.statemachine.programs.meter import SMALL
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.strings import searches
from tests.earlier_versions import with_language
from tests.unit.statemachine.programs.harness import MODULE_TEXT, PythonRun, in_evaluator, in_python

EARLIER = link_module(with_language(MODULE_TEXT, 8))


def fuel_of(*sources):
    """Returns the fuel of the last source. Each runs in a session of its own."""
    run = PythonRun()
    for source in sources:
        assert run.step(source) == 0
    return run.fuel


@pytest.mark.parametrize(
    "source",
    [
        "a += 'x'\nb = a\na += 'y'\na = a + 'z'",
        "a += 'x'\na += a[:3]\na += 'y'\nr = len(a)",
        "a += 'x'\na += (a := 'y')",
        "a += 'x'\nb = lambda: a\na += 'y'\nr = list(map(lambda _: a, [1]))",
        "a += 'x'\na += [1]",
        "a += 'x'\na += str(1 / 0)",
        "a += 'x'\ndel a",
    ],
)
def test_a_growing_string_is_an_ordinary_one_for_every_reader(source):
    sources = "a = 'é' * 300\na += '.'", source
    assert in_evaluator(*sources, stored=False) == in_evaluator(*sources, stored=True) == in_python(*sources)


def test_appending_pays_for_the_whole_string_only_after_it_was_read():
    loop = "a = ''\nfor i in range({}):\n  a += 'one line of a log'\n  {}"
    assert fuel_of(loop.format(1_000, "pass")) < 12 * fuel_of(loop.format(100, "pass"))
    assert fuel_of(loop.format(100, "b = a")) > 100 * 1_700 // 2 // 4


def test_find_pays_only_for_the_characters_that_it_passes():
    loop = "a = 'one line of a log.' * {}\nb = 0\nwhile b := a.find('.', b) + 1:\n  pass"
    assert fuel_of(loop.format(1_000)) < 12 * fuel_of(loop.format(100))


def test_a_growing_string_has_the_limit_of_any_other():
    run = PythonRun()
    run.budget = 5_000_000
    assert "size limit" in run.step("a = 'x' * 2**22\na += 'x'\nb = 'x' * 2**21\na += b\na += b").message


@pytest.mark.parametrize(
    "operation",
    ["a & b", "b & a", "a - b", "a.difference(b)", "b.intersection(a)", "a.isdisjoint(b)", "b.isdisjoint(a)"]
    + ["d.keys() & a", "b & dict.fromkeys(a).keys()", "a - d.keys()"],
)
def test_an_operation_on_a_small_and_a_large_set_visits_the_small_one(operation):
    start = "a = {-1, 70.0, 9, True}\nb = set(range(500))\nd = dict.fromkeys(b)"
    assert fuel_of(start, f"r = {operation}") < 2_000
    runs = PythonRun(), PythonRun(EARLIER)
    for run in runs:
        run.step(start, f"r = repr({operation})")
    assert runs[0]["r"] == runs[1]["r"]


@pytest.mark.parametrize(
    "key",
    [
        "(i % 40, [i % 3])",
        "((i % 2, i % 50), Item('a', 1), i % 3)",
        "uuid.UUID(int=i % 40)",
        "(list(Level)[i % 2], i % 9)",
        "datetime.datetime(2030, 1, 1 + i % 9)",
    ],
)
def test_more_keys_are_sorted_by_the_host(key):
    source = f"a = [i * 37 % 64 for i in range(64)]\nr = [sorted(a, key=lambda i: {key}, reverse=b) for b in (0, 1)]"
    assert in_evaluator(source, stored=False) == in_python(source)
    earlier = PythonRun(EARLIER)
    earlier.step(source)
    assert fuel_of(source) < 0.8 * earlier.fuel


def test_reading_scalars_leaves_rows_unopened():
    rows = [{"name": f"item {number}", "count": number} for number in range(100)]
    for described, read in ((["record", "Item"], "row.count"), ("any", "row['count']")):
        runs = PythonRun(), PythonRun(EARLIER)
        for run in runs:
            run.host.step_output = VariableValue(json_arr=json.dumps(rows, separators=(",", ":")))
            run.session([["assign", ["var", "a"], ["output", ["list", described]]]])
            run.step(f"b = [row for row in a if {read} % 2]")
        assert runs[0].fuel < runs[1].fuel - 10 * len(rows)
        assert runs[0].host.cells.keys() == runs[1].host.cells.keys()
        assert runs[0]["b"] == runs[1]["b"]


def test_a_sort_in_sections_is_stable(monkeypatch):
    monkeypatch.setattr(yielding, "PACE", 3)
    keys = Random(1).choices(range(20), k=300)
    for reverse in (False, True):
        positions = list(range(len(keys)))
        yielding.sort_by(positions, keys, reverse)
        assert positions == sorted(range(len(keys)), key=keys.__getitem__, reverse=reverse)


def test_the_linear_searches_agree_with_the_host(monkeypatch):
    monkeypatch.setattr(searches, "_COMPARISONS_MAX", 0)
    texts = "abaaabab", "aaaaa", "b"
    for text, part in [*product(texts, ("aa", "ab", "c", "")), (b"abaab", b"ab")]:
        for start, end in product((None, 1, -3, 9), repeat=2):
            assert searches.search("rfind", text, part, start, end) == text.rfind(part, start, end)
        for name in ("strip", "lstrip", "rstrip"):
            assert searches.strip(name, text, part) == getattr(text, name)(part)
        if part:
            assert searches.cut("rpartition", text, part) == list(text.rpartition(part))
            assert [searches.cut("rsplit", text, part, most) for most in (-1, 1)] == [
                text.rsplit(part),
                text.rsplit(part, 1),
            ]


def test_the_nesting_of_a_long_text_ignores_its_strings():
    item = json.dumps('[[\\"{' * 30)
    assert documents.nesting(f"[[{','.join([item] * (SMALL.text // len(item)))},[{{}}]]]") == 4
