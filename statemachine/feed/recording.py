"""Turns the writes of a log entry into changes, by the rules of LittleHorse's output topics.

A *cause* is a command, a timer or a deferred message, with the messages that follow from it. It gives at most one
change for each object, which has the object's last state. The changes are stored by a transaction of their own at the
end of the entry, so no limit or error of the feed can affect a workflow.

Objects are stored unmasked and are masked when they are read, as everywhere. Only a mask that depends on a second
object is applied here, because that object may be deleted before the change is read.

Large values are left out. A few would fill a subscription, and Kafka and most webhooks would refuse them.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import chain
from typing import Any, Final

from konik.api.pb import changes_pb2 as pb
from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.output_topic_pb2 import MetadataOutputTopicRecord
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import PRIVATE_VAR
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Written, has_large_value
from konik.statemachine.feed import queues
from konik.statemachine.feed.queues import Recorded
from konik.statemachine.feed.selection import TenantFilters, Workflows
from konik.statemachine.storage import tables
from konik.statemachine.storage.encoding import canonical
from konik.statemachine.storage.tables import WF_RUNS, Table
from konik.statemachine.topology import routing
from konik.statemachine.values.value import MASK

_DEFINITION_FIELDS: Final[dict[Table[Any], str]] = {
    tables.WF_SPECS: "wf_spec",
    tables.TASK_DEFS: "task_def",
    tables.EXTERNAL_EVENT_DEFS: "external_event_def",
    tables.WORKFLOW_EVENT_DEFS: "workflow_event_def",
    tables.USER_TASK_DEFS: "user_task_def",
    tables.STRUCT_DEFS: "struct_def",
}

_KINDS: Final[dict[Table[Any], pb.ChangeKind]] = {
    tables.TASK_RUNS: pb.CHANGE_TASK_RUN,
    tables.WORKFLOW_EVENTS: pb.CHANGE_WORKFLOW_EVENT,
    WF_RUNS: pb.CHANGE_WF_RUN,
    tables.USER_TASK_RUNS: pb.CHANGE_USER_TASK_RUN,
    tables.VARIABLES: pb.CHANGE_VARIABLE,
    tables.EXTERNAL_EVENTS: pb.CHANGE_EXTERNAL_EVENT,
    tables.CORRELATED_EVENTS: pb.CHANGE_CORRELATED_EVENT,
    tables.QUEUED_EVENTS: pb.CHANGE_CORRELATED_EVENT,
    tables.CHECKPOINTS: pb.CHANGE_TASK_CHECKPOINT,
    tables.RUN_ACTIONS: pb.CHANGE_ACTION,
    **dict.fromkeys(_DEFINITION_FIELDS, pb.CHANGE_DEFINITION),
}

_KEPT_OF_DELETED: Final = frozenset(
    ("id", "wf_spec_id", "status", "start_time", "end_time", "parent_trigger", "generation", "incarnation")
    + ("erasure",)
)


class EntryWrites:
    """The committed writes of one log entry, by tenant and cause."""

    def __init__(self) -> None:
        self.by_tenant: defaultdict[str, defaultdict[int, list[Written]]] = defaultdict(lambda: defaultdict(list))
        self._cause = 0

    def begin_cause(self) -> None:
        self._cause += 1

    def add(self, written: Iterable[Written]) -> None:
        for each in written:
            if each.table in _KINDS:
                self.by_tenant[each.tenant][self._cause].append(each)


def record(context: Context, writes: EntryWrites) -> None:
    """Appends the entry's changes to the subscriptions that want them."""
    for tenant, causes in writes.by_tenant.items():
        context.enter(tenant)
        selection = TenantFilters.of(context)
        if relevant := [written for written in causes.values() if _may_matter(context, written, selection)]:
            workflows, changes = Workflows(context, chain.from_iterable(relevant)), []
            for written in relevant:
                changes += _changes(context, written, selection.kinds, workflows)
            for subscription in selection.filters:
                if own := subscription.select(context, changes):
                    queues.append(context, subscription.id, subscription.max_bytes, own)


def _may_matter(context: Context, written: Iterable[Written], selection: TenantFilters) -> bool:
    """Returns False for most causes that no subscription selects."""
    for each in written:
        if each.after is None:
            if each.table is WF_RUNS and selection.filters:  # `Workflows` needs every deleted run.
                return True
        elif each.table is not WF_RUNS or each.status_before != each.status_after:
            if _KINDS[each.table] in selection.kinds and selection.may_cover(context, each):
                return True
    return False


def _changes(
    context: Context, written: Sequence[Written], wanted: set[pb.ChangeKind], workflows: Workflows
) -> list[Recorded]:
    """Returns the changes of one cause. A deletion divides it, so a replaced run's changes precede its successor's."""
    changes = []
    spans: dict[bytes, tuple[Written, Written]] = {}
    for each in written:
        if each.after is not None:
            if _KINDS[each.table] in wanted:
                spans[each.key] = (spans[each.key][0] if each.key in spans else each), each
        elif each.table is WF_RUNS and each.before is not None:
            changes += _in_order(context, spans.values(), workflows)
            if pb.CHANGE_DELETED in wanted:
                changes.append(Recorded(pb.CHANGE_DELETED, _identity(each.before), workflows.of(WF_RUNS, each.before)))
            workflows.on_deleted(each.key)
            spans = {}
    return changes + _in_order(context, spans.values(), workflows)


def _in_order(context: Context, spans: Iterable[tuple[Written, Written]], workflows: Workflows) -> list[Recorded]:
    """Returns a change for each object that qualifies, given its first and its last write.

    A WfRun that is RUNNING comes first, and one with another status last.
    """
    started: list[Recorded] = []
    between: list[Recorded] = []
    ended: list[Recorded] = []
    for first, last in spans:
        table, raw, place = last.table, last.after, between
        if raw is None or raw == first.before:
            continue
        if table is WF_RUNS:
            if _status_before(first) == last.status_after:
                continue
            place = started if last.status_after == RUNNING else ended
        if (stored := _PREPARE[table](context, table, raw) if table in _PREPARE else raw) is not None:
            if has_large_value(stored) and table in (tables.TASK_RUNS, tables.VARIABLES):
                stored = _without_large_values(table, stored)
            place.append(Recorded(_KINDS[table], stored, last.workflow or workflows.of(table, raw), last.status_after))
    return started + between + ended


def _without_large_values(table: Table[Any], raw: bytes) -> bytes:
    """Replaces the largest values of a TaskRun or a Variable with their sizes, until it is an ordinary object."""
    message, size = table.parse(raw), len(raw)
    if table is tables.TASK_RUNS:
        values = [argument.value for argument in message.input_variables] + [message.attempts[-1].output]
    else:
        values = [message.value]
    for value in sorted(values, key=VariableValue.ByteSize, reverse=True):
        if size > limits.OBJECT_BYTES_MAX:
            size -= (omitted := value.ByteSize())
            value.CopyFrom(VariableValue(omitted_bytes=omitted))
    return canonical(message)


def _status_before(write: Written) -> Any:
    if write.before is None or write.status_before is not None:
        return write.status_before
    return WF_RUNS.parse(write.before).status


def _identity(raw: bytes) -> bytes:
    """Returns a WfRun without its threads and values, which must not outlive its deletion."""
    fields = WF_RUNS.parse(raw).ListFields()
    return canonical(WfRun(**{field.name: value for field, value in fields if field.name in _KEPT_OF_DELETED}))


def _variable(context: Context, table: Table[Any], raw: bytes) -> bytes | None:
    variable = table.parse(raw)
    plan = context.plan(tables.wf_spec_key(context.tenant, variable.wf_spec_id))
    declared = None if plan is None else plan.variables.get(variable.id.name)
    # As on LittleHorse's output topics, private variables are not published.
    return None if declared is None or declared.access_level == PRIVATE_VAR else raw


def _event(context: Context, table: Table[Any], raw: bytes) -> bytes:
    event = table.parse(raw)
    key = tables.external_event_def_key(context.tenant, event.id.external_event_def_id.name)
    definition = context.definition(tables.EXTERNAL_EVENT_DEFS, key)
    if definition is None or definition.hides_content:
        event.content.CopyFrom(MASK)
    if table is tables.EXTERNAL_EVENTS and _may_mislead(context, id := event.id.wf_run_id):
        if (wf_run := context.load(WF_RUNS, tables.wf_run_key(context.tenant, id))) is not None:
            id.CopyFrom(wf_run.id)
    return canonical(event)


def _may_mislead(context: Context, id: WfRunId) -> bool:
    """A sender may split a chosen id such as `order_17`, or not split a child's. A reader would get the wrong root."""
    return id.HasField("parent_wf_run_id") or ("_" in id.id and version.OWNED_OBJECTS.is_active(context.txn))


def _checkpoint(context: Context, table: Table[Any], raw: bytes) -> bytes:
    checkpoint = table.parse(raw)
    task_run = context.load(tables.TASK_RUNS, tables.task_run_key(context.tenant, checkpoint.id.task_run))
    if task_run is not None and not task_run.masked and not checkpoint.masked:
        return raw
    checkpoint.value.CopyFrom(MASK)
    if checkpoint.HasField("logs"):
        checkpoint.logs = MASK.str
    return canonical(checkpoint)


def _definition(context: Context, table: Table[Any], raw: bytes) -> bytes | None:
    """The other partitions only store copies."""
    if routing.own_number(context.txn) != routing.DEFINITIONS:
        return None
    return canonical(MetadataOutputTopicRecord(**{_DEFINITION_FIELDS[table]: table.parse(raw)}))


_PREPARE: Final[dict[Table[Any], Callable[[Context, Table[Any], bytes], bytes | None]]] = {
    tables.VARIABLES: _variable,
    tables.CHECKPOINTS: _checkpoint,
    **dict.fromkeys((tables.EXTERNAL_EVENTS, tables.CORRELATED_EVENTS, tables.QUEUED_EVENTS), _event),
    **dict.fromkeys(_DEFINITION_FIELDS, _definition),
}
"""Return the bytes to store for an object, or None to leave it out. If the second object is gone, they hide more."""
