"""Registers a task, and adds a revision to its TaskDef if its signature has changed compatibly."""

import copy
import inspect
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from types import NoneType
from typing import Any

import grpc

from konik.api.pb.enums_pb2 import DOUBLE, INT
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.queries_pb2 import SearchWfSpecRequest, WfSpecIdList
from konik.api.pb.task_def_pb2 import TaskDef, TaskDefRevision
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import source_files
from konik.sdk.errors import AlreadyExists, NotFound, PermissionDenied
from konik.sdk.language.primitives import Failure
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import Arrival, AutomaticValidation, Construction, Validation
from konik.sdk.lazy_imports import globals_of
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import compatibility, unchanged
from konik.sdk.registration.compatibility import Problem
from konik.sdk.registration.contracts import called_signatures
from konik.sdk.registration.descriptions import DetailedDescriber
from konik.sdk.registration.signatures import Signature, comparable
from konik.sdk.registration.specs import in_use, latest_version, live_runs, nodes_of, task_calls
from konik.sdk.released_bytecode import all_names_in
from konik.sdk.resources.definitions import task_def_differences
from konik.sdk.resources.machine_version import is_konik, is_upgrading, require_types
from konik.sdk.resources.searches import every_page
from konik.sdk.transport.interfaces import ApiClient, MetadataClient

log = logger(__name__)

_JOB_QUEUES_VERSION = 5
"""A job that an earlier machine version has started waits in the same queue as the calls of workflows."""

WAY_OUT = (
    "Keep the old task for the runs that call it, and give the new one another name: @task(name='{name}-2'). "
    "If no live run calls it, `konik deploy --force` replaces it"
)


@dataclass(frozen=True)
class TaskChange:
    """A task whose signature the cluster does not have yet, or its workflows do not call yet."""

    name: str
    old: list[str]
    """The latest registered signature and its classes, as lines of Python. Empty if its Python types are unknown."""
    new: list[str]
    problems: list[str]
    """The reasons why the change is incompatible. Empty if it is compatible."""
    is_registered: bool = False
    """Whether the cluster has the signature already, as after the start of a new worker."""
    is_stub: bool = False
    """Whether it only declares a task that another program has registered with other types."""
    is_hidden: bool = False
    """Whether the compiler has added the task. Users do not know its name, so nothing reports it."""
    validated_workflow: str = ""
    """For such a task, the workflows that still need its earlier signature."""
    is_harmless: bool = False
    """Whether no live run will call the earlier signature of such a task."""

    @property
    def is_refused(self) -> bool:
        return bool(self.problems) and not self.is_registered and not self.is_harmless

    @property
    def refusal(self) -> str:
        reasons = "; ".join(self.problems)
        if self.is_stub:
            return (
                f"the declaration of the task {self.name} differs from the registered task, so no worker would serve "
                f"its calls: {reasons}. Correct the declaration, or first start a worker that has this signature. "
                "A Java or Go worker serves only the first signature, so give a changed task another name there and "
                f"in the declaration: @task(name='{self.name}-2')"
            )
        if self.is_hidden:
            runs = f"live runs of {self.validated_workflow}" if self.validated_workflow else "live runs may"
            return (
                f"{runs} still need the earlier class to validate what they get: "
                f"{reasons}. Give a new field a default, or keep an old worker for them and force the change"
            )
        return f"the task {self.name} has changed incompatibly: {reasons}. {WAY_OUT.format(name=self.name)}"

    def error(self) -> AlreadyExists:
        return AlreadyExists("PutTaskDef", grpc.StatusCode.ALREADY_EXISTS, self.refusal)


async def register_task(
    client: MetadataClient,
    task: Task[Any],
    *,
    force: bool = False,
    for_jobs: bool = False,
    replaced: Collection[str] = (),
) -> int:
    """Returns the revision of the TaskDef that has this signature, or 0 on LittleHorse, which has no revisions.

    Unless `force`, it raises AlreadyExists for an incompatible change. A worker and a job's caller pass `for_jobs`,
    which allows any change of a task that `has_only_jobs`. `replaced` names the workflows that get new versions.
    """
    signature, request = Signature.of(task), task.definition()
    request.fingerprint, request.signature = signature.fingerprint, signature.text()
    await require_types(client, request)
    while True:
        with suppress(AlreadyExists):
            stored = await unchanged.put(client, "PutTaskDef", request, TaskDef)
            await _mark_forced(client, request, stored)
            if (revision := revision_of(stored, signature)) or not stored.revisions:
                return revision
            request.fingerprint = signature.detailed_fingerprint  # Only its details differ from a stored signature.
            continue
        stored = await client.call("GetTaskDef", TaskDefId(name=task.name), TaskDef)
        latest = max(1, len(stored.revisions))
        if request.follows_revision == latest:  # LittleHorse has ignored the field.
            await client.put_task_def(task.definition())
            return 0
        change = await _change(client, task, signature, stored, replaced)
        is_own_change = bool(change.problems) and not change.is_hidden
        if is_own_change and not force and for_jobs and await has_only_jobs(client, task):
            log.warning(
                "The task %s has changed incompatibly: %s. Jobs with the earlier signature wait for a worker that has "
                "it. If these are two different tasks, give one another name: @task(name='…')",
                *(task.name, "; ".join(change.problems)),
            )
        elif change.is_refused and not force:
            raise change.error()
        request.follows_revision, request.is_forced = latest, bool(change.problems)
        request.begins_stored_result = _begins_stored_result(stored, signature)
        request.adds_members = _adds_members(stored, signature)
        request.signature = replace(signature, is_forced=request.is_forced).text()


def _begins_stored_result(stored: TaskDef, signature: Signature) -> bool:
    if not (text := _revisions(stored)[-1].signature):
        return False
    return compatibility.as_served(Signature.parse(text), signature).result != signature.result


def _adds_members(stored: TaskDef, signature: Signature) -> bool:
    earlier = (Signature.parse(each.signature) for each in stored.revisions if each.signature)
    found = (each for old in earlier for each in compatibility.problems(old, compatibility.as_served(old, signature)))
    return any(each.is_new_member for each in found)


async def register_unless_stored(client: MetadataClient, task: Task[Any]) -> int:
    """Like `register_task`, but reads first, so that a fleet's restart does not write each unchanged task again."""
    with suppress(NotFound, PermissionDenied):
        stored = await client.call("GetTaskDef", TaskDefId(name=task.name), TaskDef)
        if number := revision_of(stored, Signature.of(task)):
            request, revision = task.definition(), stored.revisions[number - 1]
            # A fingerprint leaves out the masks.
            if (revision.input_vars, revision.return_type) == (request.input_vars, request.return_type):
                await _mark_forced(client, request, stored)
                return number
    return await register_task(client, task, for_jobs=True)


async def has_only_jobs(client: ApiClient, task: Task[Any]) -> bool:
    """Whether all calls of the task are known to be jobs that the cluster keeps from incompatible workers."""
    with suppress(PermissionDenied):
        if is_stub(task) or not await is_konik(client):
            return False
        if await every_page(client, "SearchWfSpec", SearchWfSpecRequest(task_def_name=task.name), WfSpecIdList):
            return False
        if await latest_version(client, name := TASK_PREFIX + task.name) is None:
            return False
        for oldest in (await live_runs(client, name))[:1]:
            with suppress(NotFound):
                return (await client.call("GetWfRun", oldest, WfRun)).machine_version >= _JOB_QUEUES_VERSION
        return True
    return False


async def _mark_forced(client: ApiClient, accepted: PutTaskDefRequest, stored: TaskDef) -> None:
    """Earlier releases noted a forced revision only in its signature's JSON, which the server does not read."""
    for each in stored.revisions:
        if each.signature and not each.is_forced and Signature.parse(each.signature).is_forced:
            request = copy.deepcopy(accepted)
            request.fingerprint, request.is_forced = each.fingerprint, True
            await unchanged.put(client, "PutTaskDef", request, TaskDef)


async def register_call(
    client: MetadataClient, task: Task[Any], *, force: bool, for_jobs: bool = False, replaced: Collection[str] = ()
) -> int:
    """Registers a task that a workflow calls. Returns the revision to call, or 0 for the first that fits.

    A stub declares a task that another program serves, perhaps with other classes or in another language. It calls a
    revision that fits. If none does, `force` registers it like any task, for a Python worker that is to follow.
    """
    if not is_stub(task):
        return await register_task(client, task, force=force, for_jobs=for_jobs, replaced=replaced)
    stored = await _stored(client, task)
    if stored is None or not stored.revisions and not task_def_differences(task.definition(), stored):
        if stored is None or await unchanged.response(client, task.definition(), TaskDef) is None:
            await client.put_task_def(task.definition())  # It also adds masks.
        return 0
    if (revision := _served_revision(task, stored)) is not None:
        return revision
    change = _unserved(task, stored)
    if not force:
        raise change.error()
    log.warning("%s. Ignore this warning if you are about to start a Python worker for the task", change.refusal)
    return await register_task(client, task, force=force)


async def task_change(client: ApiClient, task: Task[Any], replaced: Sequence[WfSpec] = ()) -> TaskChange | None:
    """Returns how `register_call` would change an existing TaskDef, or the calls of the `replaced` versions."""
    stored, signature = await _stored(client, task), Signature.of(task)
    names = [spec.id.name for spec in replaced]
    called = min(_called_revisions(task, replaced), default=0)
    if stored is not None and is_stub(task) and not revision_of(stored, signature):
        return _unserved(task, stored) if _served_revision(task, stored) is None else None
    if stored is not None and 0 < called < revision_of(stored, signature):
        earlier = TaskDef(revisions=stored.revisions[:called])
        return replace(await _change(client, task, signature, earlier, names), is_registered=True)
    if stored is None or revision_of(stored, signature):
        return None
    first = _revisions(stored)[0]
    if not first.fingerprint and not _type_differences(task.definition(), first):
        return None
    return await _change(client, task, signature, stored, names)


def _called_revisions(task: Task[Any], specs: Sequence[WfSpec]) -> set[int]:
    """Returns the revisions of the task that these versions call. 0 stands for the first one that fits."""
    calls = (call for spec in specs for node in nodes_of(spec) for call in task_calls(node))
    return {call.task_def_revision for call in calls if call.task_def_id.name == task.name}


async def _is_in_use(client: ApiClient, task: Task[Any], revision: int, replaced: Collection[str]) -> bool:
    """Whether a version that can still run calls this revision. New jobs will have the new one."""
    with suppress(PermissionDenied):
        versions = await in_use(client, [*replaced, TASK_PREFIX + task.name])
        return not _called_revisions(task, [version.spec for version in versions]).isdisjoint((0, revision))
    return True


async def stored_revision(client: ApiClient, task: Task[Any]) -> int:
    """Returns the revision that already has the task's signature, or 0."""
    stored = await _stored(client, task)
    return 0 if stored is None else revision_of(stored, Signature.of(task))


async def _stored(client: ApiClient, task: Task[Any]) -> TaskDef | None:
    """A caller may be allowed to register tasks but not to read them. PutTaskDef then decides alone."""
    with suppress(NotFound, PermissionDenied):
        return await client.call("GetTaskDef", TaskDefId(name=task.name), TaskDef)
    return None


def revision_of(stored: TaskDef, signature: Signature) -> int:
    for number, revision in enumerate(stored.revisions, start=1):
        if revision.fingerprint == signature.detailed_fingerprint:
            return number
        if revision.fingerprint == signature.fingerprint:
            if Signature.parse(revision.signature).detailed in (None, signature.detailed):
                return number
    return 0


def _revisions(stored: TaskDef) -> list[TaskDefRevision]:
    return list(stored.revisions) or [TaskDefRevision(input_vars=stored.input_vars, return_type=stored.return_type)]


async def _change(
    client: ApiClient, task: Task[Any], signature: Signature, stored: TaskDef, replaced: Collection[str]
) -> TaskChange:
    """Compares with every revision, because compatibility with the latest one does not imply it with the others."""
    revisions, problems, fits = _revisions(stored), list[Problem](), True
    for number, revision in reversed(list(enumerate(revisions, start=1))):
        old = Signature.parse(revision.signature) if revision.signature else None
        served = compatibility.as_served(old, signature) if old else signature
        if served != signature and await is_upgrading(client):  # Its nodes would not ask for a plain result.
            served = signature
        found = compatibility.problems(old, served, is_previous=revision is revisions[-1]) if old else []
        if any(each.is_new_member for each in found) and not await is_upgrading(client):
            found = compatibility.unless_held(found)
        if any(each.is_unnoticed_member for each in found) and not await _is_in_use(client, task, number, replaced):
            found = [each for each in found if not each.is_unnoticed_member]
        on_the_wire = list(map(Problem, _type_problems(task, signature, served, revision)))
        fits = not on_the_wire and not (old and found and not compatibility.fits(old, served))
        problems = found or on_the_wire if not problems or not fits else problems
        if not fits or (old and old.is_forced):
            break
    before, after = list[str](), signature.source(task.name)
    if revisions[-1].signature:
        latest = Signature.parse(revisions[-1].signature)
        if latest.detailed is None and fits:
            problems += await _misread_calls(client, task)
        before, after = (each.source(task.name) for each in comparable(latest, signature))
    texts = list(dict.fromkeys(each.text for each in problems))
    change = TaskChange(task.name, before, after, texts, is_hidden=isinstance(task, Validation))
    if not texts or not change.is_hidden:
        return change
    with suppress(PermissionDenied):
        dependents = await _dependent_workflows(client, task, replaced)
        return replace(change, validated_workflow=", ".join(dependents), is_harmless=not dependents)
    return change


async def _dependent_workflows(client: ApiClient, task: Task[Any], replaced: Collection[str]) -> list[str]:
    """Names the workflows whose runs may still call an earlier signature of a task that the compiler has added."""
    if isinstance(task, AutomaticValidation) and task.arrival is Arrival.INPUT:
        return []
    if isinstance(task, Construction) and task.is_rare:  # An older run that needs it waits until it is migrated.
        return []
    callers = await every_page(client, "SearchWfSpec", SearchWfSpecRequest(task_def_name=task.name), WfSpecIdList)
    names = sorted({id.name for id in callers if not id.name.startswith(TASK_PREFIX)})
    is_shared = type(task) is Validation  # The task of `validate` serves every workflow that has the class.
    return [name for name in names if (is_shared and name not in replaced) or await live_runs(client, name)]


async def _misread_calls(client: ApiClient, task: Task[Any]) -> list[Problem]:
    """A signature of release 0.2.0 lacks the names of enum members, but the workflows that call the task have them."""
    signature = Signature.by(task, DetailedDescriber(with_subclasses=False))
    versions = await in_use(client, ())
    calls = (called_signatures(version.spec).get(task.name) for version in versions)
    found = (problem for called in calls if called for problem in compatibility.call_problems(called, signature))
    return [each for each in found if each.is_silent]


def _type_problems(task: Task[Any], signature: Signature, served: Signature, revision: TaskDefRevision) -> list[str]:
    """Compares the VariableTypes, apart from the compatible changes: new optional inputs, and wider types.

    A type that differs in `served` has become `Stored`, and the signatures have decided about its content.
    """
    local, count = task.definition(), len(revision.input_vars)
    if all(each.has_default for each in signature.parameters[count:]):
        del local.input_vars[count:]
    for at, (mine, theirs) in enumerate(zip(local.input_vars, revision.input_vars, strict=False)):
        if _takes(mine.type_def, theirs.type_def) or served.parameters[at] != signature.parameters[at]:
            mine.type_def.CopyFrom(theirs.type_def)
    if _takes(revision.return_type.return_type, local.return_type.return_type) or served.result != signature.result:
        local.return_type.CopyFrom(revision.return_type)
    return _type_differences(local, revision)


def _type_differences(local: PutTaskDefRequest, revision: TaskDefRevision) -> list[str]:
    ignoring_masks = copy.deepcopy(local)
    ignoring_masks.merge_masks = True
    return task_def_differences(
        ignoring_masks, TaskDef(input_vars=revision.input_vars, return_type=revision.return_type)
    )


def _served_revision(task: Task[Any], stored: TaskDef) -> int | None:
    """Returns the revision for a stub's calls, as `register_call` does, or None if none fits."""
    fitting = [number for number, each in enumerate(_revisions(stored), start=1) if not _misfits(task, each)]
    exact = revision_of(stored, Signature.of(task))
    # Release 0.3.0 gave a stub a revision beside that of a worker in another language, which serves only the first.
    if exact > 1 and 1 in fitting and not stored.revisions[0].fingerprint:
        return exact if Signature.parse(stored.revisions[exact - 1].signature).is_forced else 1
    return exact or next((0 if number == 1 else number for number in fitting), None)


def _misfits(task: Task[Any], revision: TaskDefRevision) -> list[str]:
    """Returns the differences with which a stub's arguments or its result would not arrive as they are declared."""
    local, served = task.definition(), revision.return_type.return_type
    for mine, theirs in zip(local.input_vars, revision.input_vars, strict=False):
        if _takes(theirs.type_def, mine.type_def):
            mine.type_def.CopyFrom(theirs.type_def)
    result, is_ignored = local.return_type.return_type, not local.return_type.HasField("return_type")
    # The run masks its own arguments. A result is masked by the TaskDef in the task, and by the stub in the run.
    is_mergeable = revision.fingerprint or (local.merge_masks and not _type_differences(task.definition(), revision))
    if result.masked != served.masked and not is_mergeable and task.returns not in (None, NoneType):
        return [f"the result is masked only {'in the declaration' if result.masked else 'in the cluster'}"]
    # A run checks the type of each result, so the TaskDef need not have one.
    if is_ignored or _takes(result, served) or served.WhichOneof("defined_type") is None:
        local.return_type.CopyFrom(revision.return_type)
    return _type_differences(local, revision)


def _takes(receiver: TypeDefinition, sender: TypeDefinition) -> bool:
    """Whether the receiver gets every value of the sender's type, although the types differ."""
    is_widened = (receiver.primitive_type, sender.primitive_type) == (DOUBLE, INT)
    return is_widened or receiver.WhichOneof("defined_type") is None


def _unserved(task: Task[Any], stored: TaskDef) -> TaskChange:
    problems, new = _misfits(task, _revisions(stored)[-1]), Signature.of(task).source(task.name)
    return TaskChange(task.name, [], new, problems, is_stub=True)


def failures_near(task: Task[Any]) -> list[type]:
    """Returns the business errors that the task's module defines or imports, and those in its closure."""
    if not inspect.isfunction(function := inspect.unwrap(task.function)):
        return []
    visible = list(globals_of(function, all_names_in(function.__code__)).values())
    with suppress(ValueError):  # A variable of the closure may still be unassigned.
        visible += [cell.cell_contents for cell in function.__closure__ or ()]
    return [each for each in visible if type(each) is type and Failure in each.__mro__[1:]]


def is_stub(task: Task[Any]) -> bool:
    """Whether it has `strict=True`, or its body is only a docstring, `...` or `raise NotImplementedError`."""
    function = inspect.unwrap(getattr(task.function, "__func__", task.function))
    return task.is_marked_as_declared or source_files.is_stub(function)
