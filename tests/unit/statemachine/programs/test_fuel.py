"""Language version 6 gives the results and stored bytes of version 5, for no more fuel."""

import re
from itertools import product
from random import Random

import pytest

from konik.statemachine.programs.codec import patterns, shapes
from konik.statemachine.programs.codec.wire_type import LAX, PYDANTIC
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.module import link_module
from tests.earlier_versions import with_language
from tests.unit.statemachine.programs import cases, recording
from tests.unit.statemachine.programs.harness import MODULE_TEXT
from tests.unit.statemachine.programs.lowering import lower

OLD, NEW = (link_module(with_language(MODULE_TEXT, language)) for language in (5, 6))


def assert_no_worse(old, new, case):
    for before, after in zip(old, new, strict=False):
        if before == "internal error" or "fuel limit" in str(before[0]):
            return
        assert after[::2] == before[::2] and after[1] <= before[1], case


def compare(*sources):
    case = {"programs": list(map(lower, sources))}
    assert_no_worse(recording.observe(OLD, case), recording.observe(NEW, case), sources)


@pytest.mark.slow
def test_no_recorded_program_costs_more_than_in_version_5():
    for text, recorded in recording.recorded(5)["cases"].items():
        module = link_module(with_language(text, 6))
        for case in recorded:
            assert_no_worse(case["seen"], recording.observe(module, case), case)


@pytest.mark.fuzz
def test_no_generated_program_costs_more_than_in_version_5():
    for sources in cases.generate(11, 10_000):
        compare(*sources)


def test_a_search_sees_every_change_of_its_list():
    changes = (
        "a.append(99); a += [99]; a[3] = 99; a[:2] = [99]; del a[3]; del a[:4]; a.pop(); a.pop(0); a.remove(3); "
        "a.insert(0, 99); a.reverse(); a.sort(reverse=True); random.shuffle(a); a *= 2; a.append(99.0); a[1] = None"
    )
    search = "[x in a and a.index(x) for x in (3, 0, 39, 99, 3)]"
    for change in changes.split("; "):
        compare("a = list(range(40))", f"b = {search}\n{change}\nr = {search}")
        compare(f"a = list(range(40))\nb = {search}\n{change}\nr = {search}")


@pytest.mark.slow
@pytest.mark.parametrize("item", ["{}", "('t', {})", "[(1,), (True,), ('0x1',), (1, 2), ([],), 1, ()][{} % 7]"])
def test_searches_between_random_changes(item):
    random = Random(1)
    forms = (
        "r.append(X in a and a.index(X)); r.append(a.count(X)); X in a and a.remove(X); a.append(X); a.pop(0); "
        "a.pop(); del a[5]; r.append(a.index(a[0])); r.append(a.count(a[1])); r.append(b[N] in a); d[N] = X; "
        "r.append(X in d.values())"
    ).split("; ")
    start = f"a, b = [[{item.format('i')} for i in range(40)] for _ in 'ab']\nd = dict(enumerate(b))\nr = []"
    for _ in range(6):
        lines = [
            each.replace("X", item.format(random.randrange(45))).replace("N", str(random.randrange(40)))
            for each in random.choices(forms, k=40)
        ]
        compare("\n".join([start, *lines]))
        compare(start, "\n".join(lines), *lines[:8])


def test_a_search_sees_every_change_of_its_dict():
    changes = "d[3] = 99; d[99] = 99; del d[3]; d |= {3: 99}; d.clear(), d.update(dict.fromkeys(range(50), 99))"
    search = "[x in d.values() for x in (3, 39, 99)]"
    for change in changes.split("; "):
        compare("d = {i: i for i in range(40)}", f"b = {search}\n{change}\nr = {search}")


def test_a_constant_key_and_an_empty_default_give_the_same_value_or_error():
    uses = "a['k']", "a['x']", "a['\\x7fn1']", "a.setdefault('k', [])", "a.setdefault(2, {})", "a.setdefault([], set())"
    for value in ("{'k': None, 1: 2}", "collections.Counter('k')", "[1]", "None"):
        compare(f"a = {value}", *(f"r = {each}" for each in uses))


def test_a_search_compares_other_classes_as_before():
    values = "1", "True", "Level.HIGH", "'0x1'", "'a' * 300", "uuid.UUID('0' * 31 + '1')", "datetime.date(2030, 1, 1)"
    for first, last in product(values, repeat=2):
        compare(f"a = [{first}] * 8 + [{last}]\nr = [x in a and a.index(x) for x in (2, 3, {', '.join(values)})]")


@pytest.mark.slow
def test_a_constant_format_gives_the_same_text_or_error():
    values = "'é'", "-1234", "2**255", "True", "None", "1.255", "1e300", "Level.HIGH", "datetime.date(2030, 1, 1)"
    decimals = (f"decimal.Decimal('{each}')" for each in ("-1234.565", "NaN", "Infinity", "1e999"))
    for value in (*values, *decimals):
        parts = product(("", "^+12", "<9", "08"), ("", ","), ("", ".0", ".2"), ("", *"dfs%"))
        compare(f"a = {value}", "r = f'{a}'", *(f"r = f'{{a:{''.join(each)}}}'" for each in parts))


@pytest.mark.parametrize(
    ("name", "texts"),
    [
        ("decimal", ["-0", "0.000000", "9" * 40 + "." + "0" * 40]),
        ("date", ["0001-01-01", "2024-02-29"]),
        ("uuid", ["0f000000-0000-0000-0000-0000000000ab"]),
        ("time", ["00:00:00", "23:59:59.000010Z", "01:02:03-23:59"]),
        ("datetime", ["0001-01-01T00:00:00+23:59", "9999-12-31T23:59:59.999999Z", "2030-01-01T01:02:03"]),
    ],
)
def test_a_packed_scalar_is_what_its_type_reads(name, texts):
    for text in texts:
        assert re.fullmatch(patterns.scalar(name, PYDANTIC), f'"{text}"')
        read = NEW.definitions.codec.link(name).read(text, Meter(), PYDANTIC, LAX)
        assert repr(shapes._PARSERS[name][0](text)) == repr(read)
