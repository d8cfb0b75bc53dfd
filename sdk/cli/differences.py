"""Formats the difference between two versions of a workflow or a task, as Python."""

import copy
import difflib
import json
from collections.abc import Iterator, Sequence

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.sdk.cli.outline import policy_text
from konik.sdk.client.deployment.descriptions import type_text
from konik.sdk.client.deployment.specs import ANNOTATIONS, nodes_of, task_calls

Version = PutWfSpecRequest | WfSpec


def changed_lines(old: Sequence[str], new: Sequence[str]) -> list[str]:
    """A unified diff without its headers. `…` separates the parts."""
    _, _, _, *lines = [*difflib.unified_diff(old, new, lineterm="")] or [""] * 3
    return ["…" if line.startswith("@@") else line for line in lines]


def workflow_difference(old: Version, new: Version) -> list[str]:
    """Compares the source, constants, classes and task options.

    If those are equal, it lists the statements that were compiled differently, as after a change of an imported value.
    """
    if not (old.sources and new.sources):
        return [f"# The {'new' if old.sources else 'current'} version has no Python source to compare."]
    before, after = _sections(old), _sections(new)
    names = [*after, *(name for name in before if name not in after)]
    parts = filter(None, (changed_lines(before.get(name, []), after.get(name, [])) for name in names))
    if lines := [line for part in parts for line in ("", *part)][1:]:
        return lines
    unchanged = {_behaviour(node) for node in nodes_of(old)}
    changed = (node.source or node.nop.source for node in nodes_of(new) if _behaviour(node) not in unchanged)
    statements = dict.fromkeys(line for source in changed for line in source.splitlines())
    return ["# A value or a type has changed that these statements use:", *statements] if statements else []


def _sections(spec: Version) -> dict[str, list[str]]:
    sections: dict[str, list[str]] = {}
    for source in spec.sources:
        sections.setdefault(f"def {source.name}", []).extend(source.text.splitlines())
    sections |= dict(_classes(spec.module))
    for call in (call for node in nodes_of(spec) for call in task_calls(node)):
        name = call.task_def_id.name
        if (line := f"# {name}: {policy_text(call)}") not in sections.setdefault(name, []):
            sections[name].append(line)
    return sections


def _classes(module: str) -> Iterator[tuple[str, list[str]]]:
    """Classes are written from their descriptions, because their source could show the default of a masked field."""
    for id, entry in json.loads(module)["classes"].items():
        body = [f"{name} = {value!r}" for name, value in entry.get("members", {}).items()]
        for field in entry.get("fields", ()):
            default = f" = {field['default']!r}" if "default" in field else " = ..." if "factory" in field else ""
            body.append(f"{field['name']}: {type_text(field['type'])}{default}")
        if body:
            yield f"class {id}", [f"class {id}:", *(f"    {line}" for line in body)]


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
