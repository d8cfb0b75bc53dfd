"""The change feed as users see it: changes, and the status of subscriptions."""

from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from operator import attrgetter
from typing import Any, Final, Literal, assert_never, cast, get_args, overload, override

from google.protobuf.empty_pb2 import Empty

from konik.api.pb import changes_pb2 as pb
from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.output_topic_pb2 import MetadataOutputTopicRecord, OutputTopicRecord
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.client import change_values, standalone
from konik.sdk.errors import PermissionDenied, WorkflowError, abridged
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.primitives import Callee, Event, WorkflowEvent
from konik.sdk.language.tasks import Task
from konik.sdk.registration.specs import latest_version
from konik.sdk.resources import owners
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.searches import STATUSES, Status
from konik.sdk.transport.interfaces import ApiClient
lazy from konik.sdk.workflow_function import WorkflowFunction

Kind = Literal[
    "wf_run",
    "task_run",
    "task_checkpoint",
    "user_task_run",
    "variable",
    "external_event",
    "correlated_event",
    "workflow_event",
    "definition",
    "deleted",
    "action",
    "gap",
]

_NUMBERS: Final[dict[Kind, Any]] = {kind: pb.ChangeKind.Value(f"CHANGE_{kind.upper()}") for kind in get_args(Kind)}
KINDS: Final[dict[int, Kind]] = {number: kind for kind, number in _NUMBERS.items()}

ChangeStatus = Literal[
    "STARTING", "RUNNING", "COMPLETED", "HALTING", "HALTED", "ERROR", "EXCEPTION",
    "SCHEDULED", "PENDING", "SUCCESS", "FAILED", "TIMEOUT", "OUTPUT_SERDE_ERROR", "INPUT_VAR_SUB_ERROR",
    "UNASSIGNED", "ASSIGNED", "DONE", "CANCELLED",
]  # fmt: skip
"""Those of a run, the further ones of a task's call, and those of a form."""

_NAMES: Final[dict[str, Callable[[Any], str]]] = {
    "WfRun": attrgetter("wf_spec_id.name"),
    "TaskRun": attrgetter("task_def_id.name"),
    "UserTaskRun": attrgetter("user_task_def_id.name"),
    "ExternalEvent": attrgetter("id.external_event_def_id.name"),
    "CorrelatedEvent": attrgetter("id.external_event_def_id.name"),
    "WorkflowEvent": attrgetter("id.workflow_event_def_id.name"),
    "UserTaskDef": attrgetter("name"),
    "Checkpoint": lambda checkpoint: "",
}
"""Return the name of an object, by its type. The other types have it in their id."""

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class _Content:
    """What `Change` and `SyncChange` share."""

    def __init__(
        self, message: pb.Change, acknowledge: Callable[[], Coroutine[Any, Any, None]], client: ApiClient | None = None
    ) -> None:
        self._message, self._acknowledge, self._client = message, acknowledge, client

    @override
    def __repr__(self) -> str:
        return f"{type(self).__name__}(id={self.id!r}, kind={self.kind!r}, root_id={self.root_id!r})"

    @property
    def id(self) -> str:
        """The same in every delivery of this change, and different from that of every other change in the cluster."""
        return self._message.id

    @property
    def kind(self) -> Kind:
        """The field of `record` that is set, or `"definition"`, `"deleted"`, `"action"` or `"gap"`."""
        return KINDS[self._message.kind]

    @property
    def time(self) -> datetime:
        """When it happened, in cluster time. For a gap, the time of the last change that was dropped."""
        return _EPOCH + timedelta(milliseconds=self._message.time_ms)

    @property
    def root_id(self) -> str | None:
        """The id of its run, or of that run's topmost ancestor. None for a definition, a correlated event or a gap."""
        run = _run_of(self._message, self.kind)
        while run is not None and run.HasField("parent_wf_run_id"):
            run = run.parent_wf_run_id
        return None if run is None else run.id

    @property
    def run_id(self) -> str | None:
        """The whole id of its own run, as `client.run` takes it. None where `root_id` is."""
        run = _run_of(self._message, self.kind)
        return None if run is None else wf_run_id_text(run)

    @property
    def workflow(self) -> str | None:
        """The name of its run's workflow, or of the workflow that it defines.

        None if it has neither, as an event that arrives before its run. In a change that was stored before version 4
        of the state machine, only a run names its workflow.
        """
        return self._message.workflow or (self.name if self.kind in ("wf_run", "deleted") else None)

    @property
    def name(self) -> str | None:
        """The name of the workflow, task, form, event, variable or definition. None for the other kinds."""
        if (content := self._object) is None:
            return None
        return _NAMES.get(content.DESCRIPTOR.name, attrgetter("id.name"))(content) or None

    @property
    def status(self) -> ChangeStatus | None:
        """The status of a run, as in `Run.status`, of a task's call or of a form. None for the other kinds."""
        if self.kind not in ("wf_run", "deleted", "task_run", "user_task_run"):
            return None
        statuses = self._object.DESCRIPTOR.fields_by_name["status"].enum_type.values_by_number
        return cast(ChangeStatus, statuses[self._object.status].name.removeprefix("TASK_"))

    @property
    def _object(self) -> Any:
        if (record := self.record or self.definition) is None:
            return self.deleted
        case = record.WhichOneof(cast(Any, record.DESCRIPTOR.oneofs[0].name))
        return None if case is None else getattr(record, case)

    async def _value(self, of: object) -> Any:
        kinds, name, type = change_values.declared(of)
        subject = f"the change {self.id} ({' '.join(filter(None, (self.kind, self.name, self.status)))})"
        if self.kind not in kinds or self.name != name:
            raise WorkflowError(f"{subject} is no {kinds[0]} of {name}; check its kind and its name first")
        read = partial(change_values.read, self._message.record, of, type, subject)
        return read() if self._client is None else await owners.converted(self._client, read)

    @property
    def record(self) -> OutputTopicRecord | None:
        """The object after the change, with masked values hidden. None for the kinds that are no field of it."""
        return self._message.record if self._message.HasField("record") else None

    @property
    def definition(self) -> MetadataOutputTopicRecord | None:
        """The definition that was registered or changed, if that is the kind."""
        return self._message.definition if self._message.HasField("definition") else None

    @property
    def deleted(self) -> WfRun | None:
        """The run that was deleted, if that is the kind. It has its ids, status and times, but no threads or values."""
        return self._message.deleted if self._message.HasField("deleted") else None

    @property
    def action(self) -> RunAction | None:
        """What a caller did to the run and why, if that is the kind."""
        return self._message.action if self._message.HasField("action") else None


class Change(_Content):
    """One change of a subscription. `Client.changes` yields them."""

    async def ack(self) -> None:
        """Acknowledges this change and all that its iterator has yielded before it. The cluster then deletes them.

        Acknowledgements are sent in batches, and one that meets an outage is sent later. After a crash, the latest
        acknowledged changes can therefore arrive again. Raises NotFound or PermissionDenied.
        """
        await self._acknowledge()

    @overload
    async def value[T](self, of: WorkflowFunction[..., Coroutine[Any, Any, T]]) -> T: ...
    @overload
    async def value[T](self, of: Task[Callable[..., Coroutine[Any, Any, T]]]) -> T: ...
    @overload
    async def value[T](self, of: WorkflowFunction[..., T] | Event[T] | WorkflowEvent[T] | type[T]) -> T: ...
    @overload
    async def value[T](self, of: Task[Callable[..., T]]) -> T: ...
    async def value(self, of: object) -> Any:
        """Returns the result of this workflow or task, the content of this event, or the answer to this form.

        It has the type that `of` declares. Raises RunFailed for a run that has failed, ValueConversionError for a
        masked value, and WorkflowError if the change is about something else or has no value.
        """
        return await self._value(of)


class SyncChange(_Content):
    """One change of a subscription. `SyncClient.changes` yields them."""

    def __init__(self, change: Change, wait_for: Callable[[Coroutine[Any, Any, Any]], Any]) -> None:
        super().__init__(change._message, change._acknowledge, change._client)
        self._wait_for = wait_for

    def ack(self) -> None:
        """Acknowledges this change and all before it. See `Change.ack`."""
        self._wait_for(self._acknowledge())

    @overload
    def value[T](self, of: WorkflowFunction[..., Coroutine[Any, Any, T]]) -> T: ...
    @overload
    def value[T](self, of: Task[Callable[..., Coroutine[Any, Any, T]]]) -> T: ...
    @overload
    def value[T](self, of: WorkflowFunction[..., T] | Event[T] | WorkflowEvent[T] | type[T]) -> T: ...
    @overload
    def value[T](self, of: Task[Callable[..., T]]) -> T: ...
    def value(self, of: object) -> Any:
        """Returns the change's value, with the type that `of` declares. See `Change.value`."""
        return self._wait_for(self._value(of))


def _run_of(change: pb.Change, kind: Kind) -> WfRunId | None:
    match kind:
        case "definition" | "correlated_event" | "gap":
            return None
        case "deleted":
            return change.deleted.id
        case "action":
            return change.action.wf_run_id
        case "wf_run":
            return change.record.wf_run.id
        case "task_checkpoint":
            return change.record.task_checkpoint.id.task_run.wf_run_id
        case "task_run" | "user_task_run" | "variable" | "external_event" | "workflow_event":
            run: WfRunId = getattr(change.record, kind).id.wf_run_id
            return run
        case _:
            assert_never(kind)


@dataclass(frozen=True)
class SubscriptionStatus:
    """A subscription, with its backlog in all partitions."""

    name: str
    created_at: datetime
    kinds: list[Kind]
    max_bytes: int
    """What it may store in each partition."""
    size_bytes: int
    waiting: int
    """The changes that are not acknowledged. Until they are, those from before a split count twice."""
    waiting_since: datetime | None
    """The time of the oldest of them."""
    has_gap: bool
    """Whether changes were dropped, and no reader has acknowledged the gap yet."""
    workflows: list[str] = field(default_factory=list[str])
    """The workflows that it selects. Empty if it has no such filter."""
    statuses: list[Status] = field(default_factory=list[Status])
    """The statuses of runs that it selects, likewise. "failed" is listed as "error" and "exception"."""


async def require_feed(client: ApiClient) -> None:
    await require_konik(client, "the change feed")


async def subscribe(
    client: ApiClient,
    name: str,
    kinds: Iterable[Kind] | None,
    max_bytes: int | None,
    workflows: Iterable[object] | None = None,
    statuses: Iterable[Status] | None = None,
    *,
    keep_filters: bool = False,
) -> None:
    """With `keep_filters`, an omitted filter stays as it is. An omitted size always does, or changes could drop."""
    # `type` is compared exactly, because True is an int. The field has 64 bits.
    if max_bytes is not None and (type(max_bytes) is not int or not 0 < max_bytes < 2**64):
        raise WorkflowError(f"max_bytes is a positive number of bytes or None, not {max_bytes!r}")
    request = pb.PutSubscriptionRequest(name=name, max_bytes=max_bytes)
    if kinds is not None or statuses is not None:
        request.kinds.extend(kind_numbers(["wf_run"] if kinds is None else kinds))
    if statuses is not None:
        request.statuses.extend(status_numbers(statuses))
    await require_feed(client)
    for workflow in () if workflows is None else _listed("workflows", workflows):
        request.workflows.append(await _workflow_name(client, workflow))
    if (max_bytes is None or keep_filters) and (stored := await _stored(client, name)) is not None:
        request.max_bytes = max_bytes or stored.max_bytes
        if keep_filters and kinds is None:
            request.kinds[:] = stored.kinds
        if keep_filters and workflows is None:
            request.workflows[:] = stored.workflows
        if keep_filters and statuses is None:
            request.statuses[:] = stored.statuses
    await client.call("PutSubscription", request, pb.Subscription)


async def _stored(client: ApiClient, name: str) -> pb.Subscription | None:
    with suppress(PermissionDenied):  # A caller may be allowed to write a subscription, but not to list them.
        return next((each.subscription for each in await summaries(client) if each.subscription.name == name), None)
    return None


def _listed[T](parameter: str, given: Iterable[T]) -> list[T]:
    if isinstance(given, str | Callee):
        raise WorkflowError(f"{parameter} is a list; put its one item in brackets")
    if not (items := list(given)):
        raise WorkflowError(f"{parameter} selects no change; pass None for all")
    return items


async def _workflow_name(client: ApiClient, workflow: object) -> str:
    """A misspelled name would silently select nothing. A function need not be deployed yet."""
    if isinstance(workflow := standalone.typed(workflow), Callee | standalone.TaskWorkflow):
        return workflow.name
    if not isinstance(workflow, str):
        raise WorkflowError(f"{abridged(repr(workflow))} is neither a @workflow function nor a workflow's name")
    if not workflow or await latest_version(client, workflow) is None:
        raise WorkflowError(
            f"no workflow named {abridged(workflow)} is registered; `konik search wfSpec` lists those that are"
        )
    return workflow


def status_numbers(statuses: Iterable[str]) -> list[LHStatus]:
    """Reads statuses as `Client.runs` does. Raises WorkflowError."""
    numbers = set[LHStatus]()
    for status in _listed("statuses", statuses):
        if (found := STATUSES.get(str(status).strip().lower())) is None:
            raise WorkflowError(f"{status!r} is not a status; choose from {', '.join(get_args(Status))}")
        numbers.update(found)
    return sorted(numbers)


def status_names(numbers: Iterable[LHStatus]) -> list[Status]:
    return [cast(Status, LHStatus.Name(number).lower()) for number in numbers]


def kind_names(summary: pb.SubscriptionSummary) -> list[Kind]:
    """Omits the kinds of later releases."""
    return [KINDS[kind] for kind in summary.subscription.kinds if kind in KINDS]


def kind_numbers(kinds: Iterable[Kind]) -> list[pb.ChangeKind]:
    if isinstance(kinds, str):
        raise WorkflowError(f"kinds is a list; write kinds=[{kinds!r}]")
    chosen: list[Kind] = [kind for kind in kinds if kind != "gap"]
    choices = [kind for kind in _NUMBERS if kind != "gap"]
    if unknown := [kind for kind in chosen if kind not in choices]:
        raise WorkflowError(f"{unknown[0]!r} is not a kind of change; choose from {', '.join(choices)}")
    if not chosen:
        raise WorkflowError(f"kinds selects no change; pass None for all, or choose from {', '.join(choices)}")
    return [_NUMBERS[kind] for kind in chosen]


async def unsubscribe(client: ApiClient, name: str) -> None:
    await require_feed(client)
    await client.call("DeleteSubscription", pb.DeleteSubscriptionRequest(name=name), Empty)


async def summaries(client: ApiClient) -> list[pb.SubscriptionSummary]:
    await require_feed(client)
    return list((await client.call("ListSubscriptions", Empty(), pb.SubscriptionList)).results)


async def statuses(client: ApiClient) -> list[SubscriptionStatus]:
    return [
        SubscriptionStatus(
            name=each.subscription.name,
            created_at=each.subscription.created_at.ToDatetime(UTC),
            kinds=kind_names(each),
            max_bytes=each.subscription.max_bytes,
            size_bytes=each.size_bytes,
            waiting=each.waiting,
            waiting_since=each.waiting_since.ToDatetime(UTC) if each.waiting else None,
            has_gap=each.has_gap,
            workflows=list(each.subscription.workflows),
            statuses=status_names(each.subscription.statuses),
        )
        for each in await summaries(client)
    ]
