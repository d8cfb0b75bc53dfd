"""Statements and aliasing behave as in CPython, whether or not steps lie between them."""

import ast
import json

import pytest

from konik.statemachine.programs.module import link_module
from tests.unit.statemachine.programs.harness import PythonRun, in_evaluator, in_python
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.samples import CLASSES
from tests.unit.statemachine.programs.written_programs import PROGRAMS


@pytest.mark.parametrize("stored", [False, True], ids=["in one session", "across steps"])
@pytest.mark.parametrize("program", PROGRAMS.strip().split("\n\n"))
def test_a_program_means_what_it_means_in_python(program, stored):
    statements = [ast.unparse(node) for node in ast.parse(program).body]
    assert in_evaluator(*statements, stored=stored) == in_python(program)


def test_a_generator_cannot_be_used_after_a_step():
    run = PythonRun()
    run.step("a = (x for x in range(3))")
    assert run.step("b = list(a)").text.startswith("using a generator object after a step is not supported")


def test_advance_runs_its_block_when_the_iterator_is_exhausted():
    run = PythonRun()
    run.step("i = iter('ab')")
    loop = [["advance", ["var", "a"], ["var", "i"], [["exit", 1]]]]
    assert [(run.session(loop), run["a"]) for _ in range(3)] == [(0, "a"), (0, "b"), (1, "b")]


def test_a_long_elif_chain_is_not_deep_nesting():
    run = PythonRun()
    run.step("a = 79", "if a == 0:\n  r = 0\n" + "".join(f"elif a == {n}:\n  r = {n}\n" for n in range(1, 80)))
    assert run["r"] == 79


def with_item_class(**entry):
    functions = {
        "scaled": {"parameters": ["_s", "_by"], "defaults": {"_by": 2}, "body": lower("return _s.count * _by")},
        "label": {"parameters": ["_s"], "body": lower("for _c in _s.name:\n  return _c.upper()")},
    }
    classes = CLASSES | {"Item": CLASSES["Item"] | entry}
    return PythonRun(link_module(json.dumps({"classes": classes, "functions": functions})))


def test_methods_properties_and_functions_of_the_module():
    run = with_item_class(methods={"scaled": "scaled", "__str__": "label"}, properties={"label": "label"})
    run.step("a = Item('nut', 3)", "r = a.scaled(), a.scaled(_by=5), scaled(a, 4), a.label, f'{a}', Item('', 0).label")
    assert run["r"] == (6, 15, 12, "N", "N", None)
    assert run.step("a.scaled(1, _by=2)").text == "scaled() got multiple values for argument '_by'"
    assert run.step("a.scaled(size=2)").text == "scaled() got an unexpected keyword argument 'size'"


def test_replace_runs_the_post_init_hook_or_is_unsupported():
    run = with_item_class(validator="__post_init__", methods={"__post_init__": "scaled"})
    assert run.step("dataclasses.replace(Item('n', 1), count=None)").classes[0] == "TypeError"
    run = with_item_class(validator="__post_init__")
    assert run.step("dataclasses.replace(Item('n', 1), count=2)").classes[0] == "Unsupported"


@pytest.mark.parametrize(
    ("method", "source"),
    [
        ("__eq__", "a == 1"),
        ("__len__", "not a"),
        ("__add__", "a + 1"),
        ("__iter__", "list(a)"),
        ("__repr__", "str([a])"),
    ],
)
def test_an_operator_that_a_class_defines_itself_is_unsupported(method, source):
    run = with_item_class(unsupported=[method])
    assert run.step("a = Item('n', 1)", "b = [a.name, a is None]") == 0
    assert run.step(source).text.startswith(f"Item.{method} is not supported")
