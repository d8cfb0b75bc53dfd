"""What each field of a graph node is for.

`apply` reads this table, and stored digests contain a step's arguments in its order. Add a field at the end of its
kind, and change a row only with a new version of the state machine.
"""

from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from functools import cache
from typing import Any, Final, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.kinds import Kind, kind_of, require_all
from konik.api.programs.steps.traits import TRAITS


class FieldRole(Enum):
    SUBJECT = auto()
    """Says what the step calls or waits for. The first field with this role has the step's name."""
    ARGUMENT = auto()
    """An expression that is evaluated when the step starts. New code must give a past step the same value."""
    TIME = auto()
    """Says when the step ends or acts. New code must give a past step the same times, as far as they have mattered."""
    SHAPE = auto()
    """Says which branches or inputs the step has. It counts like an argument, but is no single expression."""
    OPTION = auto()
    """Says how the work is done. The outcome of a past step stands, whatever its options would have been."""
    FLOW = auto()
    """Says where the thread continues."""
    ANNOTATION = auto()
    """Describes the source code. It does not affect a run, so comparisons ignore it."""
    BUILDER = auto()
    """Only a WfSpec without a module can have it."""


SUBJECT, ARGUMENT, TIME, SHAPE, OPTION, FLOW, ANNOTATION, BUILDER = FieldRole
MOVES, STAYS = True, False


class StepField(NamedTuple):
    path: str
    """The field's name, or a path into its message. Such a message needs a row for each of its fields."""
    role: FieldRole
    is_reconciled: bool
    """Whether a run MOVES or STAYS if the new code has another value for its open step.

    For MOVES, the step reads the field again when it needs it, or `StepType.change` applies the new value, or the
    difference needs a consent.
    """
    since: int = 1
    """The version of the state machine that added it. Until that is active, a request loses the field."""
    is_inferred: bool = False
    """Whether registration infers the type of its expression."""


COMMON: Final = (
    StepField("outgoing_edges", FLOW, STAYS),
    StepField("failure_edges", FLOW, STAYS, 2),
    StepField("failure_handlers", BUILDER, STAYS),
    StepField("timeout", TIME, MOVES, 2),
    StepField("deadline", TIME, MOVES, 2),
    StepField("compensates", SUBJECT, STAYS, 2),
    StepField("shielded", OPTION, MOVES, 2),
    StepField("shielded_if", OPTION, MOVES, 3),
    StepField("blocks", OPTION, MOVES, 3),
    StepField("places", ANNOTATION, STAYS, 2),
    StepField("source", ANNOTATION, STAYS, 2),
    StepField("defaults", ANNOTATION, STAYS, 4),
    StepField("action_defaults", ANNOTATION, STAYS, 4),
    StepField("default_digests", ANNOTATION, STAYS, 5),
)
"""The fields of `Node` itself."""

FIELDS: Final[Mapping[Kind, Sequence[StepField]]] = {
    Kind.ENTRYPOINT: [],
    Kind.NOP: [
        StepField("program", FLOW, STAYS, 2),
        StepField("source", ANNOTATION, STAYS, 2),
        StepField("masked", OPTION, STAYS, 2),
    ],
    Kind.EXIT: [
        StepField("return_content", ARGUMENT, MOVES),
        StepField("restart.inputs", ARGUMENT, MOVES, 3),
        StepField("failure_def", BUILDER, STAYS),
    ],
    Kind.TASK: [
        StepField("task_def_id", SUBJECT, MOVES),
        StepField("dynamic_task", SUBJECT, STAYS),
        StepField("task_def_revision", SUBJECT, MOVES, 2),
        StepField("variables", ARGUMENT, MOVES),
        StepField("timeout_seconds", OPTION, MOVES),
        StepField("retries", OPTION, MOVES),
        StepField("exponential_backoff", OPTION, MOVES),
        StepField("retries_from", OPTION, MOVES, 2),
        StepField("timeout_from", OPTION, MOVES, 2),
        StepField("unlimited_retries", OPTION, MOVES, 2),
        StepField("non_retryable", OPTION, MOVES, 2),
        StepField("permits", OPTION, MOVES, 3),
        StepField("queue", OPTION, MOVES, 3),
        StepField("retry_on", OPTION, MOVES, 5),
        StepField("omitted", SUBJECT, MOVES, 9),
    ],
    Kind.EXTERNAL_EVENT: [
        StepField("external_event_def_id", SUBJECT, MOVES),
        StepField("correlation_key", ARGUMENT, MOVES),
        StepField("mask_correlation_key", OPTION, MOVES),
        StepField("timeout_seconds", BUILDER, STAYS),
        StepField("gives_way", OPTION, MOVES, 3),
        StepField("drops_earlier", OPTION, MOVES, 4),
        StepField("keeps_earlier", OPTION, MOVES, 8),
    ],
    Kind.USER_TASK: [
        StepField("user_task_def_name", SUBJECT, STAYS),
        StepField("user_task_def_version", OPTION, MOVES),
        StepField("user_id", ARGUMENT, MOVES),
        StepField("user_group", ARGUMENT, MOVES),
        StepField("notes", ARGUMENT, MOVES),
        StepField("actions", TIME, MOVES),
        StepField("on_cancellation_exception_name", OPTION, MOVES),
        StepField("title", ARGUMENT, MOVES, 6, is_inferred=True),
        StepField("shown", ARGUMENT, MOVES, 6, is_inferred=True),
        StepField("hidden", OPTION, MOVES, 6),
        StepField("initial", ARGUMENT, MOVES, 6, is_inferred=True),
        StepField("excluded", ARGUMENT, MOVES, 6, is_inferred=True),
        StepField("distinct", ARGUMENT, MOVES, 6, is_inferred=True),
        StepField("escalations", TIME, MOVES, 6),
        StepField("due", OPTION, MOVES, 7),
        StepField("fixed", OPTION, MOVES, 7),
        StepField("secret_fields", OPTION, MOVES, 7),
        StepField("is_secret", SHAPE, MOVES, 8),
        StepField("guest", ARGUMENT, MOVES, 8, is_inferred=True),
        StepField("readable_parts", OPTION, MOVES, 9),
    ],
    Kind.SLEEP: [
        StepField("raw_seconds", TIME, MOVES),
        StepField("timestamp", TIME, MOVES),
        StepField("iso_date", TIME, STAYS),
        StepField("is_duration", OPTION, MOVES, 9),
    ],
    Kind.WAIT_FOR_CONDITION: [
        StepField("condition", OPTION, MOVES),
        StepField("legacy_condition", BUILDER, STAYS),
    ],
    Kind.ACQUIRE: [
        StepField("permits.limit", SUBJECT, MOVES, 3),
        StepField("permits.key", ARGUMENT, MOVES, 3),
        StepField("permits.cost", OPTION, MOVES, 3),
        StepField("permits.priority", OPTION, MOVES, 3),
        StepField("permits.share", OPTION, MOVES, 3),
        StepField("permits.weight", OPTION, MOVES, 3),
    ],
    Kind.THROW_EVENT: [
        StepField("event_def_id", SUBJECT, MOVES),
        StepField("content", ARGUMENT, MOVES),
    ],
    Kind.SEND_EVENT: [
        StepField("external_event_def_id", SUBJECT, MOVES, 3),
        StepField("correlation_key", ARGUMENT, MOVES, 3),
        StepField("wf_run_id", ARGUMENT, MOVES, 3),
        StepField("content", ARGUMENT, MOVES, 3),
        StepField("needs_receiver", OPTION, MOVES, 7),
    ],
    Kind.RUN_CHILD_WF: [
        StepField("wf_spec_name", SUBJECT, STAYS),
        StepField("inputs", ARGUMENT, MOVES),
        StepField("wf_spec_var", ARGUMENT, STAYS),
        StepField("child_id", ARGUMENT, MOVES),
        StepField("major_version", OPTION, STAYS),
        StepField("revision", OPTION, STAYS, 2),
        StepField("detached", SHAPE, STAYS, 2),
        StepField("prefers_current", OPTION, STAYS, 3),
        StepField("passed", SHAPE, STAYS, 4),
        StepField("defaulted", SHAPE, STAYS, 4),
    ],
    Kind.WAIT_FOR_CHILD_WF: [
        StepField("child_wf_run_id", OPTION, MOVES),
        StepField("child_wf_run_source_node", OPTION, MOVES),
    ],
    Kind.START_MULTIPLE_THREADS: [
        StepField("thread_spec_name", OPTION, MOVES),
        StepField("variables", BUILDER, STAYS),
        StepField("iterable", BUILDER, STAYS),
        StepField("group.branches", SHAPE, MOVES, 2),
        StepField("group.count", SHAPE, MOVES, 2),
        StepField("group.limit", SHAPE, MOVES, 2),
        StepField("group.first", SHAPE, MOVES, 2),
        StepField("group.counts", SHAPE, MOVES, 3),
        StepField("group.is_task_group", SHAPE, MOVES, 3),
        StepField("group.starts_all", OPTION, MOVES, 4),
        StepField("group.finishes_all", OPTION, MOVES, 8),
    ],
    Kind.START_THREAD: [
        StepField("thread_spec_name", BUILDER, STAYS),
        StepField("variables", BUILDER, STAYS),
    ],
    Kind.WAIT_FOR_THREADS: [
        StepField("threads", BUILDER, STAYS),
        StepField("thread_list", BUILDER, STAYS),
        StepField("per_thread_failure_handlers", BUILDER, STAYS),
        StepField("strategy", BUILDER, STAYS),
    ],
    Kind.UNKNOWN: [],
}

require_all(FIELDS, "FIELDS")

ANNOTATIONS: Final = tuple(field.path for field in COMMON if field.role is ANNOTATION)


@cache
def with_role(kind: Kind, role: FieldRole) -> Sequence[StepField]:
    return [field for field in FIELDS[kind] if field.role is role]


def is_reconciled(kind: Kind, name: str) -> bool:
    """Returns whether a move handles a difference in this field of the node, or of its kind."""
    return any(field.is_reconciled for field in (*COMMON, *FIELDS[kind]) if field.path.partition(".")[0] == name)


def values(node: Node, field: StepField) -> list[Any]:
    """Returns what the node has in a field of its kind: the items of a list, those of a map by key, or one value."""
    found = [getattr(node, kind_of(node))]
    for name in field.path.split("."):
        found = [item for message in found for item in _items(getattr(message, name))]
    return found


def _items(value: Any) -> Sequence[Any]:
    if isinstance(value, Message | str | int):
        return [value]
    return [value[key] for key in sorted(value)] if isinstance(value, Mapping) else list(value)


def subject(node: Node) -> str:
    """Returns the name of the step's task, event, form, limits or child workflow, or an empty string."""
    fields = with_role(kind_of(node), SUBJECT)
    found = values(node, fields[0]) if fields else []
    return "+".join(sorted({value if isinstance(value, str) else value.name for value in found}))


def _described(message: Any, fields: Sequence[StepField]) -> Iterator[tuple[str, int]]:
    """Yields the full name and the version of each field. Fails unless `fields` describe the whole message."""
    by_name: dict[str, list[StepField]] = {}
    for field in fields:
        name, _, rest = field.path.partition(".")
        by_name.setdefault(name, []).append(field._replace(path=rest))
    wrong = by_name.keys() ^ message.fields_by_name.keys()
    assert not wrong, f"{message.name} and its rows in {__name__} differ in {sorted(wrong)}"
    for name, rows in by_name.items():
        declared = message.fields_by_name[name]
        yield declared.full_name, min(row.since for row in rows)
        if rows[0].path and declared.message_type:
            yield from _described(declared.message_type, rows)


def _versions() -> Iterator[tuple[str, int]]:
    cases = {Kind(case.name): case.message_type for case in Node.DESCRIPTOR.oneofs_by_name["node"].fields}
    kinds = [StepField(kind, SUBJECT, STAYS, TRAITS[kind].since) for kind in cases]
    yield from _described(Node.DESCRIPTOR, [*COMMON, *kinds])
    for kind, message in cases.items():
        yield from _described(message, FIELDS[kind])


SINCE: Final[Mapping[str, int]] = {name: since for name, since in _versions() if since > 1}
"""The version that added each field that version 1 lacks, by the field's full name."""
