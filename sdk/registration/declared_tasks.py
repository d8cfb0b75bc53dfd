"""Describes the tasks that another program serves, and checks the changes of their types.

A worker in another language serves only a TaskDef's first revision. A declaration's signature is therefore stored in
the notes of each version that calls it.
"""

import json
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import replace
from typing import Any

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import DeclaredTask, Notes
from konik.api.programs.tree import Json
from konik.sdk.language.tasks import Task
from konik.sdk.registration import compatibility, specs
from konik.sdk.registration.contracts import called_signatures
from konik.sdk.registration.descriptions import CallDescriber, DetailedDescriber
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.tasks import is_stub, stored_revision
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.notes import NoteReader


def described(task: Task[Any], result: Json, reader: NoteReader) -> DeclaredTask:
    return DeclaredTask(result, _signature(task), is_strict=True, note=reader.read(task.returns))


def _signature(task: Task[Any]) -> str:
    return Signature.by(task, DetailedDescriber(with_subclasses=False)).text()


def in_module(module: str) -> dict[str, DeclaredTask]:
    """Reads a workflow's module, or a job's types."""
    with suppress(ValueError):
        return Notes.of(json.loads(module or "{}")).declarations
    return {}


def problems(task: Task[Any], spec: WfSpec) -> list[str]:
    """Returns why one worker cannot serve both this declaration and the calls of that version."""
    found = list[compatibility.Problem]()
    if (old := in_module(spec.job.types or spec.module).get(task.name)) is not None:
        if old.signature != (new := _signature(task)):
            found = compatibility.problems(Signature.parse(old.signature), Signature.parse(new))
    elif (called := called_signatures(spec).get(task.name)) is not None:
        found = compatibility.call_problems(called, Signature.by(task, CallDescriber()))
    return list(dict.fromkeys(each.text for each in found))


def job_problems(task: Task[Any], job: WfSpec) -> list[str]:
    """Like `problems`. The cluster checks each job's result by its own declaration, so only a misread one counts."""
    if (declared := in_module(job.job.types).get(task.name)) is None:
        return []
    old = Signature.parse(declared.signature)
    new = Signature.parse(_signature(task))
    found = compatibility.problems(replace(old, result="none"), new)
    found += (each for each in compatibility.problems(old, new) if each.is_silent)
    return list(dict.fromkeys(each.text for each in found))


def change_text(task: Task[Any], spec: WfSpec, reasons: Iterable[str]) -> str:
    return (
        f"the declared task {task.name} has changed incompatibly since {spec.id.name} {specs.version_text(spec.id)}, "
        f"so its worker may misread a call: {'; '.join(reasons)}. Give it another name: @task(name='{task.name}-2')"
    )


async def refusals(
    client: ApiClient, workflows: Iterable[tuple[Iterable[Task[Any]], WfSpec | None]], replaced: Collection[str]
) -> list[str]:
    """Takes each new version's tasks with the current version."""
    found: dict[str, str] = {}
    in_use = None
    for tasks, current in workflows:
        before = in_module(current.module) if current else {}
        for task in filter(is_stub, tasks):
            # It was checked with the current version, or when a Python worker registered this signature.
            is_same = task.name in before and before[task.name].signature == _signature(task)
            if is_same or task.name in found or await stored_revision(client, task):
                continue
            if in_use is None:
                in_use = await specs.in_use(client, replaced)
            for spec in filter(None, [current, *(each.spec for each in in_use)]):
                if reasons := problems(task, spec):
                    found.setdefault(task.name, f"{change_text(task, spec, reasons)}, or force the change")
    return list(found.values())
