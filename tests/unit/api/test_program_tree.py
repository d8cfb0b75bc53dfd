"""The tree has exactly the linker's forms, and gives back the text that it was parsed from."""

import json
import math
from dataclasses import dataclass

import pytest

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.programs import serialization, tree
from konik.api.programs.serialization import dump, parse_argument, parse_block, parse_functions
from konik.api.programs.walker import children, names_in, rewrite, walk
from konik.statemachine.programs.documents import DOCUMENT_DEPTH_MAX
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.linker import linking
from konik.statemachine.values.walk import walk as messages_in
from tests.unit.statemachine.programs import recording
from tests.workflows.varied_workflows import WORKFLOWS

X = ["var", "x"]


def text_of(document):
    return json.dumps(document, separators=(",", ":"))


def round_trip(text):
    code = parse_argument(text) if text.startswith('["encode') else parse_block(text)
    assert dump(code) == text
    assert not any(isinstance(each, tree.UnknownForm) for each in walk(code))
    return code


@pytest.mark.parametrize(
    ("table", "linked_by_their_parents"),
    [("EXPRESSIONS", {"star", "slice"}), ("TARGETS", {"star"}), ("STATEMENTS", ())],
)
def test_the_tree_has_exactly_the_forms_of_the_linker(table, linked_by_their_parents):
    forms, linkers = getattr(serialization, table), getattr(linking, table).linkers[LANGUAGES[-1]]
    assert set(forms) == {*linkers, *linked_by_their_parents}
    for tag, (_, least, most) in linkers.items():
        assert issubclass(forms[tag], tree.Variadic) == (least < most), tag
        assert len(forms[tag].__struct_fields__) == (1 if most == math.inf else most), tag


@pytest.mark.parametrize("flow", WORKFLOWS, ids=lambda flow: flow.name)
def test_a_compiled_workflow_keeps_its_bytes(flow):
    request = flow.compile()
    texts = [node.nop.program for thread in request.thread_specs.values() for node in thread.nodes.values()]
    texts += [part.program for _, part in messages_in(request, "") if isinstance(part, VariableAssignment)]
    assert [round_trip(text) for text in texts if text]
    module = json.loads(request.module)
    assert dump(parse_functions(module)) == text_of(module["functions"])


@pytest.mark.parametrize("language", LANGUAGES[:-1])
def test_the_recorded_programs_of_a_released_language_keep_their_bytes(language):
    cases = [case for each in recording.recorded(language)["cases"].values() for case in each]
    for text in {text_of(program) for case in cases for program in case["programs"]}:
        round_trip(text)


@pytest.mark.parametrize(
    ("statement", "count"),
    [
        (["do", ["call", "max", ["var", "x"], {}]], 0),
        (["do", ["dict", ["var", "x"], [["star", X], None]]], 1),
        (["do", ["comprehension", "dict", ["var", "x"], [[["unpack", ["star", X]], X, ["var", "x"]]]]], 2),
        (["do", ["lambda", ["var", "x"], ["isinstance", X, ["var", "x"]]]], 1),
        (["do", ["output", ["literal", "str", ["var", "x"]]]], 0),
        (["do", ["keywords", "f", [["var", "x"], ["a", X]], {"required": ["var", "x"]}]], 1),
        (["do", ["model", "M", X, {"a": {"keywords": X}, "b": {"keywords": [], "default": X}}, "ignore"]], 2),
        (["do", ["fstring", "a", ["field", X, "r", ["item", X, ["slice", X, None, 1]]]]], 3),
        (["try", [["raise", X]], [[X, None, [["raise", X, None]]], [[], X, []]], [], []], 3),
    ],
)
def test_the_walker_finds_every_variable_and_takes_no_data_for_one(statement, count):
    assert names_in(round_trip(text_of([statement]))) == ["x"] * count


def test_forms_are_equal_only_if_their_texts_are():
    values = [1, 1.0, True, "1", 0.0, -0.0, math.nan, None, tree.Var("x"), tree.Local("x")]
    values += [tree.New("C", {"a": 1, "b": 2}), tree.New("C", {"b": 2, "a": 1})]
    for one in values:
        for other in values:
            left, right = tree.ListDisplay([one]), tree.ListDisplay((other,))
            assert (left == right, left != right, right in {left}) == (one is other, one is not other, one is other)


def test_a_rewrite_replaces_nodes_and_removes_statements():
    block = parse_block(text_of([["at", 0], ["if", X, [["at", 1], ["do", ["list", None, X]]], []]]))
    changed = rewrite(block, lambda node: None if isinstance(node, tree.SetPlace | tree.Var) else node)
    assert json.loads(dump(changed)) == [["if", None, [["do", ["list", None, None]]], []]]


def test_the_deepest_program_fits_on_the_stack():
    block = []
    for _ in range(DOCUMENT_DEPTH_MAX // 2 - 1):
        block = [["if", X, [], block]]
    code = round_trip(text_of(block))
    assert rewrite(code, lambda node: node) == code


def test_a_form_of_a_later_release_is_kept():
    assert dump(parse_block('[["do",["later",1,[2]]]]')) == '[["do",["later",1,[2]]]]'


def test_a_node_of_the_compiler_is_walked_and_lowered():
    @dataclass
    class Marked(tree.Computation):
        value: tree.Expression

        def parts(self):
            return [self.value]

    code = tree.Do(marked := Marked(tree.Var("x")))
    assert (children(code), names_in(code)) == ([marked], ["x"])
    assert dump(code, lambda node: node.value) == text_of(["do", X])
