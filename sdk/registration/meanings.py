"""Checks that a new version of a workflow changes the meaning of no value that crosses between it and other versions.

Clients, workers and stored events have no version that the cluster could route by. While an older version is in use,
its runs therefore get the values of new code, and new code gets theirs. A change that would misread a value without an
error is a problem even if nothing is in use, because old and new clients overlap during every deploy.
"""

from collections.abc import AsyncIterator, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.queries_pb2 import (
    CorrelatedEventIdList,
    ExternalEventIdList,
    SearchCorrelatedEventRequest,
    SearchExternalEventRequest,
)
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.exchanges import Key
from konik.sdk.errors import InvalidArgument, NotFound
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.registration import specs
from konik.sdk.registration.compatibility import Problem, as_served, backward, call_problems, forward, unless_held
from konik.sdk.registration.contracts import Contract, called_signatures, child_calls
from konik.sdk.registration.descriptions import CallDescriber, DetailedDescriber
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.specs import InUse, nodes_of, task_calls, version_text
from konik.sdk.registration.tasks import failures_near, stored_revision
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.records import hints_of
from konik.sdk.values.type_tree import Described

log = logger(__name__)

_WAYS_OUT: Final = {
    "input": "Keep the old type, or give the parameter a new name",
    "result": "Keep the old type, or give the workflow a new name",
    "reply": "Give the request a new name",
    "form": "Give the form's class a new name, and keep the old class for the open forms",
    "failure": "Raise a class with a new name, and keep the old class",
}


@dataclass(frozen=True)
class Candidate:
    """A version that is about to become the current one."""

    name: str
    contract: Contract
    current: WfSpec | None
    required: frozenset[str]
    """The inputs that have no default."""
    tasks: Sequence[Task[Any]] = ()
    """Those that its program serves."""
    is_child: bool = False
    """Whether a parent is deployed with it, so that clients may never start it."""


class Refusal(NamedTuple):
    text: str
    misreads_runs: bool = False
    """A value of a live or scheduled run, or a stored event, would arrive as another one without an error."""

    @property
    def warning(self) -> str:
        """The text for a change that is made anyway."""
        return self.text.removesuffix(", or force the change")


async def refusals(client: ApiClient, candidates: Sequence[Candidate], replaced: Collection[str]) -> list[str]:
    """Returns one for each value whose meaning would change. `replaced` names all workflows of the deploy."""
    found, in_use = dict[Key, Refusal](), None
    for candidate in candidates:
        change = _Change(candidate)
        await change.read_revisions(client)
        if not await change.concerns_others(client):
            continue
        in_use = await specs.in_use(client, replaced) if in_use is None else in_use
        pairs = [pair for version in in_use for pair in change.against(version)]
        pairs += change.against_followers(in_use)
        pairs += [pair async for pair in change.against_stored_events(client)]
        pairs += change.against_current()
        for key, refusal in pairs:
            if key not in found or refusal.misreads_runs > found[key].misreads_runs:
                found[key] = refusal
        if candidate.current is not None:
            found = await _against_failed_runs(client, change, found) | found
    return [each.text for each in found.values()]


async def _against_failed_runs(client: ApiClient, change: _Change, refused: Collection[Key]) -> dict[Key, Refusal]:
    """Most failed runs are never rescued, so they refuse only a change that would misread their values silently."""
    name, found = change.candidate.name, dict[Key, Refusal]()
    for id in await specs.failed_versions(client, name):
        if (spec := await specs.readable(client, id)) is not None:
            found.update(change.against(InUse(spec, f"failed runs of {name} {version_text(id)}")))
    for key in (key for key in found if key not in refused and not found[key].misreads_runs):
        log.warning("this change matters if a failed run is rescued: %s", found[key].warning)
    return {key: each for key, each in found.items() if each.misreads_runs}


class _Change:
    """What a candidate changes. Values that it declares as its current version does were checked with that version."""

    def __init__(self, candidate: Candidate) -> None:
        self.candidate = candidate
        current, tasks = self.candidate.current or WfSpec(), self.candidate.tasks
        self._before = Contract.of(current)
        self._types = {**_failures_near(tasks), **self.candidate.contract.types}
        self.keys = [key for key in self._types if not self._is_unchanged(key)]
        called = called_signatures(current)
        signatures = {task.name: Signature.by(task, CallDescriber()) for task in tasks}
        self._calls = {
            name: signature
            for name, signature in signatures.items()
            if name in called and _call_problems(called[name], signature)
        }
        self._revisions: dict[str, int] = {}

    async def read_revisions(self, client: ApiClient) -> None:
        for task in (task for task in self.candidate.tasks if task.name in self._calls):
            self._revisions[task.name] = await stored_revision(client, task)

    def _served_calls(self, spec: WfSpec) -> list[str]:
        """The changed tasks whose calls new code can get. Code that returns to a revision gets none of a later one."""
        calls = (call for node in nodes_of(spec) for call in task_calls(node) if call.task_def_id.name in self._calls)
        served = (call for call in calls if not 0 < self._revisions[call.task_def_id.name] < call.task_def_revision)
        return sorted({call.task_def_id.name for call in served})

    def _is_unchanged(self, key: Key) -> bool:
        old, new = self._before.types.get(key), self._types[key]
        if old is None:
            return False
        # A recovered type lacks details, so it never equals a declared one.
        return not _both_ways(old, new, "") if self._before.is_recovered else old == new

    async def concerns_others(self, client: ApiClient) -> bool:
        """Reading all versions takes a few calls for each workflow, which most deploys can save."""
        if (current := self.candidate.current) is not None:
            loses_input = any(key[0] == "input" and key not in self._types for key in self._before.types)
            if self._calls or loses_input or self.candidate.required - specs.required_inputs(current):
                return True
            # A new input with a default is the only change that no other version can notice.
            return any(key in self._before.types or key[0] != "input" for key in self.keys)
        return any([await stored_event(client, name) for kind, name in self.keys if kind == "event"])

    def against(self, version: InUse) -> Iterator[tuple[Key, Refusal]]:
        """Compares with a version that can still run."""
        theirs, called = Contract.of(version.spec).types, called_signatures(version.spec)
        is_own = version.spec.id.name == self.candidate.name
        shares_task = any(task.name in called for task in self.candidate.tasks)
        for key in (key for key in self.keys if key in theirs):
            old, new, place = theirs[key], self._types[key], _place(key)
            match key[0]:
                case "event":
                    found = _both_ways(old, new, place)
                case "failure" if shares_task:
                    found = _both_ways(old, new, place)
                case "form" if is_own or self._had(key, old):  # Unrelated forms may have one name.
                    found = _both_ways(old, new, place)
                case "reply" | "workflow event":
                    found = forward(old, new, place)
                # A client reads the result of an old run with the new type. None and Any promised it nothing.
                case "result" if is_own and version.has_root_runs and old.type not in ("none", "any"):
                    found = forward(old, new, place)
                case "input" if is_own and version.has_root_runs:
                    found = _silent(forward(old, new, place))
                case _:
                    found = []
            # A live run reads its inputs with its own code.
            yield from self._refusal(key, version.subject, found, is_stored=not version.is_idle and key[0] != "input")
        for name in (name for name in self._served_calls(version.spec) if name in called):
            found = _call_problems(called[name], self._calls[name])
            yield from self._refusal(("task", name), version.subject, found, is_stored=not version.is_idle)
        if is_own:
            yield from self._renames(version, theirs, shares_task)

    def against_followers(self, in_use: Sequence[InUse]) -> Iterator[tuple[Key, Refusal]]:
        """Compares with the versions that start this one: by a restart, or as a child with `version="current"`.

        They write its inputs for the version that they know. A parent also reads its result and its failures.
        """
        own = {version_text(each.spec.id): each.spec for each in in_use if each.spec.id.name == self.candidate.name}
        for version in in_use:
            for restart in specs.restarts_of(version.spec) if version.spec.id.name == self.candidate.name else ():
                yield from self._against_start(
                    f"{version.subject}, which restart with the new version", version.spec, restart.inputs
                )
            starts = (node.run_child_wf for node in nodes_of(version.spec))
            for start in (each for each in starts if each.wf_spec_name == self.candidate.name):
                if (known := own.get(f"{start.major_version}.{start.revision}")) is None:
                    continue
                if start.prefers_current:
                    yield from self._against_start(f"{version.subject}, which start it as a child", known, start.inputs)
                # The parent gets the new version's result if it starts that version, or if its child restarts with it.
                if not start.detached and (start.prefers_current or specs.restarts_of(known)):
                    yield from self._against_parent(version, known)
            yield from self._against_calls(version)

    def _against_calls(self, parent: InUse) -> Iterator[tuple[Key, Refusal]]:
        for key, used in child_calls(parent.spec, self.candidate.name):
            if key in self.keys:
                found = (forward if key[0] == "input" else backward)(used, self._types[key], _place(key))
                yield from self._refusal(key, f"{parent.subject}, which start it as a child", found)

    def _against_start(self, subject: str, known: WfSpec, passed: Collection[str]) -> Iterator[tuple[Key, Refusal]]:
        """The cluster would start the known version instead, so no value is misread."""
        theirs, name = Contract.of(known).types, self.candidate.name
        for key in sorted(("input", each) for each in self.candidate.required.union(passed)):
            what = f"the input {key[1]} of {name}"
            if key[1] not in passed:
                text = f"{what} has no default, and {subject}, do not pass it. Give it a default, or force the change"
                yield (what, key[1]), Refusal(text)
            elif key not in self._types:
                text = (
                    f"{what} was removed, and {subject}, pass it. Keep it until no run passes it, or force the change"
                )
                yield (what, key[1]), Refusal(text)
            elif key in theirs:
                yield from self._refusal(key, subject, forward(theirs[key], self._types[key], _place(key)))

    def _against_parent(self, parent: InUse, known: WfSpec) -> Iterator[tuple[Key, Refusal]]:
        read = {key: each for key, each in Contract.of(parent.spec).types.items() if key[0] == "failure"}
        result = Contract.of(known).types.get(("result", ""))
        read |= {} if result is None or result.type in ("none", "any") else {("result", ""): result}
        for key in (key for key in self.keys if key in read):
            found = backward(read[key], self._types[key], _place(key))
            yield from self._refusal(
                key, f"{parent.subject}, which wait for it as a child", found, is_stored=not parent.is_idle
            )

    def _had(self, key: Key, described: Described) -> bool:
        return key in self._before.types and not _both_ways(self._before.types[key], described, "")

    async def against_stored_events(self, client: ApiClient) -> AsyncIterator[tuple[Key, Refusal]]:
        """Compares with each version that was current when a waiting event was sent.

        The current one does not suffice: a field may be removed in one deploy, and return with another type later.
        """
        for key in (key for key in self.keys if key[0] == "event" and self.candidate.current is not None):
            async for writer in _writers(client, self.candidate.name, key[1]):
                if (old := Contract.of(writer).types.get(key)) is not None:
                    found = forward(old, self._types[key], _place(key))
                    for pair in self._refusal(key, "sent events that no run has received yet", found, is_stored=True):
                        yield pair

    def against_current(self) -> Iterator[tuple[Key, Refusal]]:
        """Compares with the code that clients and workers have until they are deployed too."""
        if (current := self.candidate.current) is None:
            return
        subject = f"clients and workers that still have the code of {current.id.name} {version_text(current.id)}"
        called = called_signatures(current)
        for key in (key for key in self.keys if key in self._before.types):
            old, new, place = self._before.types[key], self._types[key], _place(key)
            if key[0] == "failure" and any(task.name in called for task in self.candidate.tasks):
                yield from self._refusal(key, subject, forward(old, new, place))
            if key[0] != "failure" and not (self.candidate.is_child and key[0] in ("input", "result")):
                found = forward(old, new, place) if key[0] == "input" else _both_ways(old, new, place)
                yield from self._refusal(key, subject, _silent(found))
        for name in self._served_calls(current):
            found = _silent(call_problems(called[name], self._calls[name]))
            # Only runs read a task's result, and `against` has checked those.
            yield from self._refusal(("task", name), subject, [each for each in found if not each.is_unnoticed_member])

    def _renames(
        self, version: InUse, theirs: Mapping[Key, Described], shares_task: bool
    ) -> Iterator[tuple[Key, Refusal]]:
        """Forms and failures are found by the names of their classes."""
        caught = {name for node in nodes_of(version.spec) for edge in node.failure_edges for name in edge.classes}
        for key in (key for key in theirs if key not in self._types):
            kind, name = key
            for new in (new for new in self.candidate.contract.types if new[0] == kind and new not in theirs):
                if kind == "failure" and shares_task and name in caught:
                    effect = f"catch {name}, and would not catch {new[1]}. Keep the old class, and subclass it"
                elif kind == "form" and not _both_ways(theirs[key], self._types[new], ""):
                    effect = f"ask for {name}, which {new[1]} does not answer. Keep the name of the class"
                else:
                    continue
                text = f"the {kind} {name} seems to be renamed: {version.subject} {effect}, or force the change"
                yield key, Refusal(text)

    def _refusal(
        self, key: Key, subject: str, found: Sequence[Problem], *, is_stored: bool = False
    ) -> Iterator[tuple[Key, Refusal]]:
        kind, name = key
        if found:
            is_own = kind in ("input", "result")
            what = f"the {kind} {name}".rstrip() + (f" of {self.candidate.name}" if is_own else "")
            reasons = "; ".join(dict.fromkeys(each.text for each in found))
            way_out = _WAYS_OUT.get(kind, f"Give the {kind} a new name")
            text = f"{what} has changed incompatibly for {subject}: {reasons}. {way_out}, or force the change"
            yield (what, name), Refusal(text, misreads_runs=is_stored and bool(_silent(found)))


def _place(key: Key) -> str:
    return "its type" if key[0] in ("input", "result", "form", "reply") else "the type of its content"


def _call_problems(called: Signature, new: Signature) -> list[Problem]:
    return unless_held(call_problems(called, as_served(called, new)))


def _both_ways(old: Described, new: Described, place: str) -> list[Problem]:
    """The second direction mostly mirrors the reasons of the first."""
    first, second = forward(old, new, place), backward(old, new, place)
    return first if _silent(first) else first + second


def _silent(found: Sequence[Problem]) -> list[Problem]:
    return [each for each in found if each.is_silent]


def _failures_near(tasks: Sequence[Task[Any]]) -> Mapping[Key, Described]:
    """Returns the failures that the tasks could raise. Older versions may catch one that the new version ignores."""
    annotations: dict[Key, Any] = {}
    for kind in (kind for task in tasks for kind in failures_near(task)):
        with suppress(NameError):
            content = hints_of(kind)["content"]
            DetailedDescriber(with_subclasses=True).annotation(content)
            annotations["failure", kind.__name__] = content
    return Contract.declared(annotations).types


async def stored_event(client: ApiClient, name: str) -> ExternalEventDef | None:
    with suppress(NotFound):
        return await client.call("GetExternalEventDef", ExternalEventDefId(name=name), ExternalEventDef)
    return None


async def _writers(client: ApiClient, workflow: str, event: str) -> AsyncIterator[WfSpec]:
    """Yields the workflow's versions, latest first, back to the one under which the oldest waiting event was sent."""
    replaced_at = None
    for id in reversed(await specs.versions(client, workflow)):
        if not await _has_stored_events(client, event, replaced_at):
            return
        if (spec := await specs.readable(client, id)) is not None:
            yield spec
            replaced_at = spec.created_at


async def _has_stored_events(client: ApiClient, name: str, until: Timestamp | None) -> bool:
    """Whether an event of this name was sent that no run has taken yet."""
    id = ExternalEventDefId(name=name)
    with suppress(InvalidArgument):  # The event has no definition.
        by_key = SearchCorrelatedEventRequest(external_event_def_id=id, latest_start=until, limit=1)
        if (await client.call("SearchCorrelatedEvent", by_key, CorrelatedEventIdList)).results:
            return True
        by_run = SearchExternalEventRequest(external_event_def_id=id, is_claimed=False, latest_start=until, limit=1)
        return bool((await client.call("SearchExternalEvent", by_run, ExternalEventIdList)).results)
    return False
