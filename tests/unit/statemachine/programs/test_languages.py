"""A released language version never changes, and a module can state only one that is active."""

import decimal
import json

import pytest

from konik.sdk.resources.modules import language_of
from konik.statemachine import version
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.module import link_module
from tests.earlier_versions import with_language
from tests.samples import sample
from tests.unit.statemachine.programs import recording
from tests.unit.statemachine.programs.harness import PythonRun, in_evaluator, in_python
from tests.unit.statemachine.programs.samples import CLASSES

RECORDED = [int(path.name.partition(".")[0]) for path in sorted(recording.DIRECTORY.iterdir())]
ADVICE = "Put the change behind a row of statemachine/version/__init__.py, as CONTRIBUTING.md describes."


def test_every_earlier_language_version_is_recorded():
    assert set(LANGUAGES[:-1]) <= set(RECORDED)


@pytest.mark.parametrize("language", RECORDED)
def test_a_released_language_version_keeps_its_operations(language):
    assert recording.operations(language) == recording.recorded(language)["operations"], ADVICE


@pytest.mark.parametrize("language", sample(RECORDED[::-1], every=len(RECORDED)))
def test_a_released_language_version_keeps_its_results_fuel_and_stored_bytes(language):
    count = 0
    with decimal.localcontext(prec=3, rounding=decimal.ROUND_UP, capitals=0, traps=[]):  # It must have no effect.
        for text, cases in recording.recorded(language)["cases"].items():
            module = link_module(text)
            assert module.definitions.language == language
            for case in cases:
                assert recording.observe(module, case) == case["seen"], f"{case['programs']}\n{ADVICE}"
            count += len(cases)
    assert count > 1_500


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_sdk_and_the_evaluator_agree_on_the_language_version_of_a_module(language):
    text = with_language(with_language("{}", version.KNOWN), language)
    assert language_of(text) == link_module(text).definitions.language == language
    assert link_module(text).definitions.functions == {}


@pytest.mark.parametrize("stated", [1, "3", None, 3.0, [3]])
def test_a_malformed_language_version_is_refused(stated):
    with pytest.raises(InvalidProgram, match="must be an integer of at least 2"):
        link_module(with_language("{}", stated))


def test_a_language_version_that_is_not_active_is_refused():
    with pytest.raises(InvalidProgram, match=r"language version \(needs Konik 0.3.0\)"):
        link_module(with_language("{}", 3), active=2)
    with pytest.raises(
        InvalidProgram, match="language version 4, and the cluster runs version 3 .* Upgrade every node"
    ):
        link_module(with_language("{}", 4), active=3)


@pytest.mark.parametrize("module", [{"language": 3}, {"functions": {"%language": {"parameters": [], "body": []}}}])
def test_no_module_that_0_2_0_could_store_has_a_later_language_version(module):
    assert link_module(json.dumps(module)).definitions.language == language_of(json.dumps(module)) == 2


@pytest.mark.parametrize(("kind", "last"), [("restore", False), ("validate", {"count": "int"})])
def test_an_expression_is_unknown_before_its_language_version(kind, last):
    program = json.dumps([["do", [kind, "Item", {"name": "a", "count": 1}, last]]])
    old, new = (link_module(with_language(json.dumps({"classes": CLASSES}), language)) for language in (2, 3))
    assert PythonRun(new).session(new.statements(program)) == 0
    with pytest.raises(InvalidProgram, match=f"'{kind}' is not a kind of expression"):
        old.statements(program)


def test_a_shared_constant_is_one_object_across_steps_from_language_version_3_on():
    names = ["shared", "key", ["list", "a"]]
    old, new = (link_module(with_language("{}", language)) for language in (2, 3))
    run = PythonRun(new)
    run.session(new.statements(json.dumps([["do", ["method", names, "append", ["b"], {}]]])))
    run.session(new.statements(json.dumps([["assign", ["var", "a"], names]])))
    assert run["a"] == ["a", "b"]
    with pytest.raises(InvalidProgram, match="'shared' is not a kind of expression"):
        old.statements(json.dumps([["do", names]]))


@pytest.mark.parametrize(
    ("text", "position"), [("x", 0), ("ax", 1), ("ab x", 3), ("a b", 1), ("abc", 3), ("x\u00e9", 1), ("ab\x1c", 2)]
)
def test_fromhex_names_the_position_from_language_version_3_on(text, position):
    source, error = f"bytes.fromhex({text!r})", "non-hexadecimal number found in fromhex() arg"
    assert in_evaluator(source, stored=False).text == f"{error} at position {position}"
    assert in_python(source).text.endswith((f"position {position}", "even number of hexadecimal digits"))
    assert PythonRun(link_module("{}")).step(source).text == error


@pytest.mark.parametrize("source", ["int(base=1)", "a = Level.HIGH; a *= 'ab'", "a = Level.HIGH; a *= [1]"])
def test_rare_type_errors_are_raised_from_language_version_3_on(source):
    assert in_evaluator(source, stored=False).classes == in_python(source).classes
    old = PythonRun(link_module(json.dumps({"classes": CLASSES}))).step(source)
    assert old == 0 or old.text.startswith("int() base")
