"""The table of steps: an incomplete description fails, and code reads the table instead of listing kinds."""

import ast
import dataclasses
import importlib.util
import re
from pathlib import Path

import pytest

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps import fields
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.api.programs.steps.traits import TRAITS, StepTraits, traits_of
from konik.sdk.registration import workflows
from konik.statemachine.plan import annotations

ROOT = Path(__file__).parents[3]

KIND = rf"""(Kind\.\w+|["']({"|".join(filter(None, TRAITS))})["'])"""
TWO_KINDS = re.compile(rf"{KIND},(\s|#.*)*{KIND}")
"""Only a module with such text is parsed, because parsing all of them takes seconds."""


def import_without(module, start, end="\n"):
    """Runs a module's source without the text from `start` through the next `end`."""
    source = Path(importlib.util.find_spec(module).origin).read_text(encoding="utf-8")
    before, found, after = source.partition(start)
    assert found
    exec(before + after.partition(end)[2], {"__name__": module})


@pytest.mark.parametrize(
    ("module", "start", "end", "message"),
    [
        ("api.programs.steps.kinds", "    SLEEP = ", "\n", "Kind and Node: sleep"),
        ("api.programs.steps.traits", "    Kind.SLEEP: ", "    ),\n", "Kind and TRAITS: sleep"),
        ("api.programs.steps.traits", "can_lapse=True", ",", "can_lapse"),
        ("api.programs.steps.fields", "    Kind.SLEEP: ", "    ],\n", "Kind and FIELDS: sleep"),
        ("api.programs.steps.fields", '        StepField("title"', "\n", r"UserTaskNode .* \['title'\]"),
        ("api.programs.steps.fields", '        StepField("group.first"', "\n", r"ThreadGroup .* \['first'\]"),
        ("api.programs.steps.fields", '    StepField("deadline"', "\n", r"Node .* \['deadline'\]"),
        ("statemachine.plan.nodes", "    Kind.ACQUIRE: ", "\n", "Kind and RULES: acquire"),
        ("statemachine.engines.python.live.steps", "    Kind.ACQUIRE: ", "\n", "Kind and STEPS: acquire"),
        ("statemachine.engines.python.kernel.requests", " iso_date", " ", "needs code in `_add_work`"),
    ],
)
def test_an_incomplete_description_fails_the_import(module, start, end, message):
    with pytest.raises((AssertionError, TypeError), match=message):
        import_without(f"konik.{module}", start, end)


def test_no_trait_has_a_default():
    assert {field.default for field in dataclasses.fields(StepTraits)} == {dataclasses.MISSING}


def test_a_kind_is_written_like_its_string():
    assert repr([Kind.TASK, f"{Kind.SLEEP}"]) == "['task', 'sleep']"


@pytest.mark.parametrize("message", [Node, NodeRun])
def test_a_client_takes_a_kind_of_a_later_release_for_a_step(message):
    later = message.FromString(b"\xba\xbb\x01\x00")  # An empty message in the field 2999.
    assert (kind_of(later), traits_of(later).does_work) == (Kind.UNKNOWN, True)


def test_the_sdk_and_the_cluster_ignore_the_same_fields_of_a_node():
    assert workflows.ANNOTATIONS is annotations.ANNOTATIONS is fields.ANNOTATIONS


def test_a_step_is_named_by_its_subject_or_by_a_word():
    limits = Node(acquire={"permits": [{"limit": "gpu"}, {"limit": "api"}, {"limit": "gpu"}]})
    nodes = Node(task={"task_def_id": {"name": "charge"}}), Node(user_task={"user_task_def_name": "approval"}), limits
    assert [fields.subject(node) for node in nodes] == ["charge", "approval", "api+gpu"]
    steps = (kind for kind, traits in TRAITS.items() if traits.is_step and not traits.is_builder_only)
    assert [kind for kind in steps if not (TRAITS[kind].word or fields.with_role(kind, fields.SUBJECT))] == [""]


def lists_of_kinds(source):
    def is_kind(node):
        is_member = (
            isinstance(node, ast.Attribute) and ast.unparse(node.value) == "Kind" and node.attr in Kind.__members__
        )
        return is_member or (isinstance(node, ast.Constant) and node.value != "" and node.value in TRAITS)

    if not TWO_KINDS.search(source):
        return []
    displays = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Tuple | ast.List | ast.Set))
    return [node.lineno for node in displays if len(node.elts) > 1 and all(map(is_kind, node.elts))]


def test_no_code_has_a_list_of_kinds_of_its_own():
    assert lists_of_kinds('WAITS = "sleep", "user_task"\nx in {Kind.TASK, Kind.EXIT}') == [1, 2]
    paths = [path for package in ("sdk", "statemachine", "testing") for path in (ROOT / package).rglob("*.py")]
    sources = {path: path.read_text(encoding="utf-8") for path in paths if "released" not in path.parts}
    suspects = {
        path: text for path, text in sources.items() if "Kind." in text or 'WhichOneof("node' in text or ".kind" in text
    }
    assert [f"{path}:{line}" for path, text in suspects.items() for line in lists_of_kinds(text)] == []
