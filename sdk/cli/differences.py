"""Formats the difference between two versions of a workflow or a task, as Python."""

import copy
import difflib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node, SourceText, WfSpec
from konik.api.programs.steps.fields import ANNOTATIONS
from konik.sdk.cli.outline import policy_text
from konik.sdk.language.limits import DEFAULT_QUEUE
from konik.sdk.language.retries import InvalidOption
from konik.sdk.language.tasks import Task
from konik.sdk.registration.specs import nodes_of, task_calls
from konik.sdk.registration.standalone import public_default
from konik.sdk.resources.modules import language_of
from konik.sdk.values.conversion import from_value
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import type_text

Version = PutWfSpecRequest | WfSpec

_MASK = "*****"

_HELPERS_FOLDER = "konik/"
"""The compiler adds functions, constants and classes of its own to a workflow. A diff leaves them out.

A version stores the files of the user's functions without a folder.
"""
_HELPER_FIELDS = frozenset({"_arguments", "_unawaited", "_resumed", "_tickets"})
"""Each of those classes has one of these fields, and no public one. A version does not record a class's file."""


def changed_lines(old: Sequence[str], new: Sequence[str]) -> list[str]:
    """A unified diff without its headers. `…` separates the parts."""
    _, _, _, *lines = [*difflib.unified_diff(old, new, lineterm="")] or [""] * 3
    return ["…" if line.startswith("@@") else line for line in lines]


def job_difference(current: WfSpec, task: Task[Any]) -> list[str]:
    """Compares the options and the public defaults."""
    (call,) = (call for node in nodes_of(current) for call in task_calls(node))
    inputs = (each.var_def for each in current.thread_specs[current.entrypoint_thread_name].variable_defs)
    old = {each.name: each.default_value for each in inputs if each.HasField("default_value")}
    parameters = (each for each in task.parameters if not each.is_context)
    new = {each.name: value for each in parameters if (value := public_default(each)) is not None}
    with suppress(InvalidOption):  # The registration reports it.
        return changed_lines(_job_lines(call, old), _job_lines(task.node(), new))
    return []


def _job_lines(call: TaskNode, defaults: Mapping[str, VariableValue]) -> list[str]:
    return [
        policy_text(call),
        f"queue {call.queue.literal_value.str or DEFAULT_QUEUE}",
        *(f"limit {each.limit}" for each in call.permits),
        *(f"{name} = {from_value(value)!r}" for name, value in defaults.items()),
    ]


def workflow_difference(old: Version, new: Version) -> list[str]:
    """Compares the source, classes, task options and constants.

    If those do not explain the change, as with a masked constant, it lists the code that was compiled differently.
    """
    if not (old.sources and new.sources):
        return [f"# The {'new' if old.sources else 'current'} version has no Python source to compare."]
    before, after = _sections(old), _sections(new)
    names = [*after, *(name for name in before if name not in after)]
    parts = [changed_lines(before.get(name, []), after.get(name, [])) for name in names]
    constants = _changed_constants(old, new)
    # A constant that only one version lists explains nothing, because earlier releases listed fewer.
    is_explained = any(parts) or {line[0] for line in constants} == {"-", "+"}
    parts += [constants, [] if is_explained else _recompiled(old, new)]
    return [line for part in parts if part for line in ("", *part)][1:]


class _Constant(NamedTuple):
    name: str
    value: str


def _constants(spec: Version) -> dict[_Constant, str]:
    """Reads the lines that `constant_listing.py` has written. A line of an earlier release has no place."""
    lines = (line for each in spec.sources if _lists_constants(each) for line in each.text.split("\n"))
    found = filter(None, (re.fullmatch(r"(.*?) = (.*?)(?:  # ([^#]+):\d+)?", line) for line in lines))
    return {_Constant(each[1], each[2]): each[0] for each in found if not (each[3] or "").startswith(_HELPERS_FOLDER)}


def _lists_constants(source: SourceText) -> bool:
    return (source.name, source.file) == ("constants", "")


def _is_helper(source: SourceText) -> bool:
    return source.file.startswith(_HELPERS_FOLDER)


def _changed_constants(old: Version, new: Version) -> list[str]:
    before, after = _constants(old), _constants(new)
    masked = {each.name for each in (*before, *after) if _MASK in each.value}
    changed = [(each, f"-{line}") for each, line in before.items() if each not in after]
    changed += [(each, f"+{line}") for each, line in after.items() if each not in before]
    changed.sort(key=lambda pair: pair[0].name)
    # One version may list in plain text what the other one masks.
    return [line for each, line in changed if each.name not in masked or _MASK in each.value]


def _recompiled(old: Version, new: Version) -> list[str]:
    unchanged = {_behaviour(node) for node in nodes_of(old)}
    lines = list[str]()
    for node in (node for node in nodes_of(new) if _behaviour(node) not in unchanged):
        if statements := (node.source or node.nop.source).splitlines():
            lines += [*statements[:-1], "  # ".join([statements[-1], *node.places[-1:]])]
    before, after = (json.loads(spec.module)["functions"] for spec in (old, new))
    helpers = {each.name for each in new.sources if _is_helper(each)}
    helpers -= {each.name for each in new.sources if not _is_helper(each)}
    helpers |= {id for id, entry in json.loads(new.module)["classes"].items() if _is_helper_class(entry)}
    own = (name for name in after if not name.startswith("%") and name.partition(".")[0] not in helpers)
    lines += [f"def {name}" for name in own if before.get(name) != after[name]]
    defaults = _defaults(old)
    lines += [f"{name} = ..." for name, value in _defaults(new).items() if defaults.get(name, value) != value]
    is_same_language = language_of(old.module) == language_of(new.module)
    cause = "A value or a type" if is_same_language else "The compiler's version differs, or a value or a type"
    return [f"# {cause} has changed that this code uses:", *dict.fromkeys(lines)] if lines else []


def _defaults(spec: Version) -> dict[str, object]:
    declared = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    return {each.var_def.name: each.var_def.default_value for each in declared}


def _sections(spec: Version) -> dict[str, list[str]]:
    sections: dict[str, list[str]] = {}
    for source in spec.sources:
        if not _lists_constants(source) and not _is_helper(source):
            sections.setdefault(f"def {source.name}", []).extend(source.text.splitlines())
    sections |= dict(_classes(spec.module))
    for call in (call for node in nodes_of(spec) for call in task_calls(node)):
        name = call.task_def_id.name
        queue = f", queue {call.queue.literal_value.str}" if call.queue.literal_value.str else ""
        if (line := f"# {name}: {policy_text(call)}{queue}") not in sections.setdefault(name, []):
            sections[name].append(line)
    return sections


def _classes(module: str) -> Iterator[tuple[str, list[str]]]:
    """Classes are written from their descriptions, because their source could show the default of a masked field."""
    types = ModuleTypes(table := json.loads(module)["classes"])
    for id, entry in table.items():
        body = [f"{name} = {value!r}" for name, value in entry.get("members", {}).items()]
        for field in entry.get("fields", ()):
            default = f" = {field['default']!r}" if "default" in field else " = ..." if "factory" in field else ""
            body.append(f"{field['name']}: {type_text(types.parse(field['type']))}{default}")
        if body and not _is_helper_class(entry):
            yield f"class {id}", [f"class {id}:", *(f"    {line}" for line in body)]


def _is_helper_class(entry: Mapping[str, Any]) -> bool:
    names = {field["name"] for field in entry.get("fields", ())}
    return bool(names & _HELPER_FIELDS) and all(name.startswith("_") for name in names)


def _behaviour(node: Node) -> bytes:
    """The node without its source, and without what is filled in at registration."""
    bare = copy.deepcopy(node)
    for field in ANNOTATIONS:
        bare.ClearField(field)
    for call in task_calls(bare):
        call.task_def_revision = call.timeout_seconds = 0
    if bare.HasField("run_child_wf"):
        bare.run_child_wf.major_version = bare.run_child_wf.revision = 0
    if bare.HasField("user_task"):
        bare.user_task.user_task_def_version = 0
    return bare.SerializeToString(deterministic=True)
