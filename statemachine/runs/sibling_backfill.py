"""Lists the open forms from before `version.SIBLING_FORMS` by their `distinct` key. It runs once, in batches.

A form that changes meanwhile lists itself, so it does not matter if it moves between the two ranges.
"""

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.internal_pb2 import RemainingKeys
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.runs import siblings, user_tasks
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TENANTS, USER_TASK_RUNS, user_task_run_key
from konik.statemachine.timing import batches


def begin(context: Context) -> None:
    for _, tenant in list(context.txn.scan(keys.TENANT, keys.after(keys.TENANT))):
        context.enter(TENANTS.parse(tenant).id.id)
        for status in sorted(user_tasks.OPEN):
            prefix = indexes.user_task_runs(context.tenant, status, None, None, None)
            if context.txn.first(prefix, keys.after(prefix)) is not None:
                context.send(_on_batch, RemainingKeys(start=prefix, stop=keys.after(prefix)))


@batches.on("ListEarlierForms", RemainingKeys)
def _on_batch(context: Context, left: RemainingKeys) -> None:
    found, cursor = batches.take(context.txn.scan(left.start, left.stop), limits.INDEXED_LOOKUPS_PER_BATCH)
    for _, id in found:
        context.send(_on_form, UserTaskRunId.FromString(id))
    if cursor is not None:
        batches.send(context, _on_batch, RemainingKeys(start=cursor, stop=left.stop))


@messages.on("ListEarlierForm", UserTaskRunId)
def _on_form(context: Context, id: UserTaskRunId) -> None:
    if (form := context.load(USER_TASK_RUNS, user_task_run_key(context.tenant, id))) is not None:
        siblings.on_saved(context, form)
