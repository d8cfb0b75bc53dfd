"""Stores who has answered a form with a `distinct` key, for the four-eyes rule.

The run has one row for each key and name, so the cost does not depend on the number of its forms. A rewind or a restart
changes no row: the reader decides whether the answer still counts. `steps_kept` only saves space, so the row of an
answer that counts outlasts its form.

An answer counts in other branches and handlers, and after a migration under the key that its form had. It does not
count after a rewind or a restart has dropped it, if its step has failed, or in a child workflow.
"""

from collections.abc import Iterable
from hashlib import blake2b
from typing import Final

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.internal_pb2 import DistinctAnswer
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.steps.forms import FourEyes, folded
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs import wf_runs
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import NODE_RUNS, WF_RUNS, node_run_part

_DIGEST_BYTES: Final = 16


def of(reader: Reader, form: UserTaskRun) -> FourEyes:
    def has_answered(name: str) -> bool:
        earlier, step = counted_answer(reader, form, name), form.node_run_id
        return earlier is not None and (earlier.thread, earlier.position) != (step.thread_run_number, step.position)

    return FourEyes(form.user_task_def_id.name, form.excluded, form.distinct, has_answered)


def record(context: Context, form: UserTaskRun, names: Iterable[str]) -> None:
    """Notes that the person with these names has answered the form."""
    if not form.distinct:
        return
    run, step = wf_runs.require(context, form.id.wf_run_id), form.node_run_id
    answer = DistinctAnswer(thread=step.thread_run_number, position=step.position, restarts=run.wf_run.restarts)
    thread, answer.main_position = run.thread(step.thread_run_number), step.position
    while thread.number:
        thread, answer.main_position = run.thread(thread.parent_thread_id), thread.group_position
    for name in names:
        context.txn.put(_key(context, form, name), answer.SerializeToString(deterministic=True))


def on_form_dropped(context: Context, form: UserTaskRun) -> None:
    """Removes the rows of its answer if that no longer counts. Call it while the form's NodeRun is stored."""
    if form.distinct:
        for name in (form.user_id or form.guest, *(each.caller for each in form.events if each.HasField("completed"))):
            if counted_answer(context, form, name) is None:
                context.txn.delete(_key(context, form, name))


def _key(reader: Reader, form: UserTaskRun, name: str) -> bytes:
    parts = (blake2b(each.encode(), digest_size=_DIGEST_BYTES).digest() for each in (form.distinct, folded(name)))
    return keys.wf_run(reader.tenant, form.id.wf_run_id) + keys.PART_DISTINCT_ANSWER + b"".join(parts)


def counted_answer(reader: Reader, form: UserTaskRun, name: str) -> DistinctAnswer | None:
    """Returns this name's answer under the form's key, unless the run has discarded it."""
    if (raw := reader.txn.get(_key(reader, form, name))) is None:
        return None
    answer, prefix = DistinctAnswer.FromString(raw), keys.wf_run(reader.tenant, form.id.wf_run_id)
    wf_run = reader.load(WF_RUNS, prefix + keys.PART_WF_RUN)
    if wf_run is None or wf_run.restarts != answer.restarts or is_rewound(reader, prefix, answer.main_position):
        return None
    step = reader.load(NODE_RUNS, prefix + node_run_part(answer.thread, answer.position))
    is_unread = step is not None and (step.status == HALTED or (step.failures and not step.keeps_result))
    return None if is_unread else answer


def is_rewound(reader: Reader, prefix: bytes, position: int) -> bool:
    """Returns whether a rewind has abandoned this position of the run's thread 0."""
    stored = prefix + keys.PART_KEPT_REPAIR
    repairs = (KeptRepair.FromString(raw) for _, raw in reader.txn.scan(stored, keys.after(stored)))
    return position > 0 and any(each.abandoned_from <= position <= each.abandoned_through for each in repairs)
