"""Recognises unchanged source code in a version that the compiler of an earlier release has made.

A fingerprint covers compiled code, so each correction of the compiler has changed some fingerprints. Such a version is
compared by what it records of its source instead: its functions, constants, classes, options, tasks and children.
"""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, Protocol, Self

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import dump, parse_functions, stored
from konik.api.programs.steps.fields import ANNOTATIONS
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.language.tasks import Task
from konik.sdk.registration import declarations
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.specs import (
    Spec,
    latest_version,
    nodes_of,
    pinned_children,
    programs_of,
    readable,
    scalar_fields,
    task_calls,
    versions,
)
from konik.sdk.registration.tasks import is_stub
from konik.sdk.resources.limits import summaries
from konik.sdk.resources.machine_version import LANGUAGE, PROGRAMS, language_of, with_language
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.type_json import type_json
from konik.sdk.values.type_tree import RecordRef

SAME_OUTPUT_SINCE: Final = 4
"""The first language version whose output this compiler reproduces."""

_DERIVED: Final = frozenset(
    "masked mask_correlation_key outgoing_edges failure_edges shielded_if deadline task_def_revision major_version "
    "revision prefers_current passed defaulted starts_all branches thread_spec_name user_task_def_version "
    "child_wf_run_id child_wf_run_source_node".split()
).union(ANNOTATIONS)
"""The fields of a step that the compiler or the registration derives."""

_DEFAULT_TIMEOUT: Final = ("timeout_seconds", 60)
"""The cluster stores this in a call that has none."""

_EXTENDED_CLASS: Final = "Turn"
"""The result of an agent's task. It has gained fields without a change to the user's code."""


class Workflow(declarations.Workflow, Protocol):
    """The parts of a compiled workflow that are compared."""

    @property
    def tasks(self) -> Sequence[Task[Any]]: ...
    @property
    def limits(self) -> Sequence[PutLimitRequest]: ...
    @property
    def uncorrected(self) -> Self | None: ...
    def as_of(self, release: int) -> Self: ...


async def languages_of(client: ApiClient, name: str) -> set[int]:
    """Returns the language versions of a workflow's stored versions. All, if the caller may not list those."""
    try:
        stored = [await readable(client, id) for id in await versions(client, name)]
    except PermissionDenied:
        return set(range(PROGRAMS, LANGUAGE + 1))
    return {language_of(each.module) for each in stored if each is not None and each.module}


async def version_of(client: ApiClient, name: str, family: Mapping[str, Workflow]) -> WfSpec | None:
    """Returns the latest such version of a workflow, if the caller can read one. `family` also has its descendants."""
    with suppress(PermissionDenied, NotFound):
        for id in reversed(await versions(client, name)):
            stored = await readable(client, id)
            if stored is not None and stored.module and language_of(stored.module) < SAME_OUTPUT_SINCE:
                if await _is_unchanged(client, stored, family):
                    return stored
    return None


async def _is_unchanged(client: ApiClient, stored: WfSpec, family: Mapping[str, Workflow]) -> bool:
    workflow = family[stored.id.name]
    previous, earlier = workflow.as_of(SAME_OUTPUT_SINCE), workflow.as_of(SAME_OUTPUT_SINCE - 1)
    forms = (each.request for each in (previous, earlier, earlier.uncorrected) if each is not None)
    if not any(_has_same_text(stored, each) and _has_same_values(stored, each) for each in forms):
        return False
    had, has = Contract.of(stored), Contract.declared(workflow.exchanged)
    types = () if had.is_recovered else had.types.items()
    if any(has.types.get(key) != each and not _is_extended(each.classes) for key, each in types):
        return False
    for id in (each for each in pinned_children(stored) if each.name not in workflow.declared_children):
        if (child := await readable(client, id)) is None or not await _is_unchanged(client, child, family):
            return False
    return await _has_same_tasks(client, stored, workflow) and await _has_same_limits(client, stored, workflow)


def _has_same_text(old: Spec, new: Spec) -> bool:
    """A later compiler lists further functions and constants."""
    had, has = ({each.text for each in spec.sources if each.file} for spec in (old, new))
    before, now = _listed_constants(old), _listed_constants(new)
    return bool(had) and had <= has and all(before[name] == now[name] for name in before.keys() & now.keys())


def _listed_constants(spec: Spec) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for listing in (each.text for each in spec.sources if each.name == "constants" and not each.file):
        for name, _, value in (line.partition("  # ")[0].partition(" = ") for line in listing.splitlines()):
            if "*****" not in value:
                found.setdefault(name, set()).add(value)
    return found


def _has_same_values(old: Spec, new: Spec) -> bool:
    """The text lacks classes, the options of tasks and some constants. A later compiler adds literals of its own."""
    had, has = (json.loads(each.module).get("classes", {}) for each in (old, new))
    return (
        (old.retention_policy, old.input_index) == (new.retention_policy, new.input_index)
        and all(has.get(id) == entry for id, entry in had.items() if id != _EXTENDED_CLASS)
        and _defaults(old) == _defaults(new)
        and set(_steps(old)) == set(_steps(new))
        and _literals(old) <= _literals(new)
    )


def _is_extended(classes: Iterable[str]) -> bool:
    return any(each.removeprefix("konik.sdk.agents.turns.").partition("[")[0] == _EXTENDED_CLASS for each in classes)


def _defaults(spec: Spec) -> set[tuple[str, object]]:
    """The cluster adds the version of a record's StructDef."""
    variables = (each.var_def for each in spec.thread_specs[spec.entrypoint_thread_name].variable_defs)
    return {
        x for each in variables for x in scalar_fields(each.default_value, frozenset(("version", "masked")), each.name)
    }


def _steps(spec: Spec) -> Iterator[frozenset[tuple[str, object]]]:
    """Yields the options of each step. A compensation has got the locks around its `undo` since release 0.4.0."""
    for node in (each for each in nodes_of(spec) if not each.HasField("nop")):
        ignored = _DERIVED | {"program", *(("blocks", "permits") if node.compensates else ())}
        yield frozenset(x for x in scalar_fields(node, ignored) if (x[0].rpartition("/")[2], x[1]) != _DEFAULT_TIMEOUT)


def _literals(spec: Spec) -> Counter[str]:
    """Counts the expressions of the programs that use no name, such as `3`, a date or a whole table."""
    found, seen = Counter[str](), set[str]()

    def is_literal(code: walker.Code) -> bool:
        parts: Sequence[walker.Code]
        match code:
            case tree.Var() | tree.Local() | tree.StepOutput() | tree.Caught() | tree.BranchIndex():
                return False
            case tree.SetPlace() | tree.Exit() | tree.Forget():
                return False
            case [kind, id, *_] if [kind, id] == type_json(RecordRef(_EXTENDED_CLASS)):
                return False
            case [str(name), *_] if name.startswith("%"):  # The temporaries of a comprehension.
                return False
            case tree.Encode(value, str()):
                parts = [value]
            case tree.BuiltInCall(_, arguments, keywords):
                parts = [arguments, keywords]
            case tree.Node():
                return is_literal(stored(code))
            case dict():
                parts = list(code.values())
            case [str(), *parts] | [*parts]:
                pass
            case _:
                return True
        literals = [each for each in parts if is_literal(each)]
        # An earlier compiler repeated the arguments of a call for each function of a table.
        if literals and len(literals) < len(parts) and (text := dump(code)) not in seen:
            seen.add(text)
            found.update(dump(each) for each in literals if each not in (None, [], {}))
        return len(literals) == len(parts)

    programs = [each for node in nodes_of(spec) for each in programs_of(node, _DERIVED)]
    programs += (each.body for each in parse_functions(json.loads(with_language(spec.module, PROGRAMS))).values())
    found.update([dump(each) for each in programs if is_literal(each)])
    return found


async def _has_same_tasks(client: ApiClient, stored: WfSpec, workflow: Workflow) -> bool:
    called = {call.task_def_id.name: call.task_def_revision for node in nodes_of(stored) for call in task_calls(node)}
    for task in (each for each in workflow.tasks if called.get(each.name) and not is_stub(each)):
        revisions = (await client.call("GetTaskDef", TaskDefId(name=task.name), TaskDef)).revisions
        signature, found = Signature.of(task), [each.fingerprint for each in revisions[called[task.name] - 1 :][:1]]
        is_same = found in ([signature.fingerprint], [signature.detailed_fingerprint])
        if not is_same and not _is_extended(signature.classes):
            return False
    return True


async def _has_same_limits(client: ApiClient, stored: WfSpec, workflow: Workflow) -> bool:
    """Such a version does not record the settings of its limits. The cluster has those of the current one."""
    current = await latest_version(client, stored.id.name)
    for limit in workflow.limits if current is not None and current.id == stored.id else ():
        if any(each.limit.declared != limit.settings for each in await summaries(client, limit.name)):
            return False
    return True
