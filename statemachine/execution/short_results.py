"""Keeps large forms and runs out of the results that `dedup/` stores.

A command that answers with its whole object would store one more copy of it each time. So only the fields that identify
the object are stored, and a repeated request reads it again, as it is then. If the object is gone, or the caller may no
longer see it, the request still succeeds, and gets only those fields.
"""

from collections.abc import Callable
from typing import Any, Final, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.dedup import ShortResult
from konik.statemachine.entry import Result, ok
from konik.statemachine.queries.form_masks import FormMasks
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.rejection import Code
from konik.statemachine.runs import people
from konik.statemachine.storage.tables import USER_TASK_RUNS, WF_RUNS, Table, user_task_run_key, wf_run_key


class _AnswerKind(NamedTuple):
    key: Callable[[str, Any], bytes]
    """Returns the object's key for its tenant and its id."""
    may_see: Callable[[Reader, Any], bool]
    hide: Callable[[Reader, Any], object]
    """Masks the object in place."""
    identity: tuple[str, ...]
    """The fields that tell the object from a later one with its id."""
    summary: tuple[str, ...]
    """The other fields for a caller that cannot get the object."""
    remarks: tuple[str, ...] = ()
    """The fields that only the answer has."""


def _may_see_form(reader: Reader, form: UserTaskRun) -> bool:
    """A backend needs no READ, because each of its saves and comments returns the form."""
    return not people.is_person(reader, form) or people.may_see(reader, form)


def _may_see_run(reader: Reader, run: WfRun) -> bool:
    return reader.allows((ACL_WORKFLOW, READ), run.wf_spec_id.name)


_KINDS: Final[dict[Table[Any], _AnswerKind]] = {
    USER_TASK_RUNS: _AnswerKind(
        key=user_task_run_key,
        may_see=_may_see_form,
        hide=lambda reader, form: FormMasks(reader).hide_from_viewer(form),
        identity=("id", "scheduled_time"),
        summary=("user_task_def_id", "status"),
    ),
    WF_RUNS: _AnswerKind(
        key=wf_run_key,
        may_see=_may_see_run,
        hide=lambda reader, run: visible(run),
        identity=("id", "start_time", "generation"),
        summary=("wf_spec_id", "status"),
        remarks=("differing_inputs", "event_content_differs", "was_stopped"),
    ),
}


def is_large(result: Result) -> bool:
    return len(result.body) > limits.WHOLE_RESULT_BYTES_MAX and result.code is Code.OK


def shortened(reader: Reader, table: Table[Any], result: Result) -> Result:
    """Returns what is stored of a large result. It stays whole if a repetition could not read the object even now."""
    if not version.SHORT_RESULTS.is_active(reader.txn):
        return result
    kind, answer = _KINDS[table], table.parse(result.body)
    if reader.txn.get(kind.key(reader.tenant, answer.id)) is None or not kind.may_see(reader, answer):
        return result
    short = _only(answer, kind.identity + kind.summary + kind.remarks)
    return ShortResult(Code.OK, "", short.SerializeToString(deterministic=True))


def restored(reader: Reader, table: Table[Any], result: ShortResult) -> Result:
    """Returns the answer to a repeated request."""
    kind, short = _KINDS[table], table.parse(result.body)
    raw = reader.txn.get(kind.key(reader.tenant, short.id))
    if raw is None:
        return ok(result.body)
    current = table.parse(raw)
    if _only(current, kind.identity) != _only(short, kind.identity) or not kind.may_see(reader, current):
        return ok(result.body)
    kind.hide(reader, current)
    current.MergeFrom(_only(short, kind.remarks))
    return ok(current.SerializeToString(deterministic=True))


def _only[M: Message](message: M, names: tuple[str, ...]) -> M:
    return type(message)(**{field.name: value for field, value in message.ListFields() if field.name in names})
