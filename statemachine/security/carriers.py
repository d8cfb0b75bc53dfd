"""The names that a carrier's name covers, in ACLs, searches, counts, deletions and subscriptions.

A carrier, such as a Django queue, is a task with the parameters `function` and `call` (`sdk/worker/carriers.py`). Its
members have the same parameters, and the names `CARRIER--FUNCTION`. A call can run under either name, so the carrier's
name must select both.
"""

from typing import Final

from konik.statemachine import version
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_DEFS, task_def_key
from konik.statemachine.storage.transaction import Readable, Transaction

_SEPARATOR: Final = "--"
_PARAMETERS: Final = ["function", "call"]


def tasks(state: Transaction, tenant: str, task: str) -> list[str]:
    """Returns the task's name, followed by those of its members."""
    if not _carries(state, tenant, task):
        return [task]
    prefix = keys.TASK_DEF + keys.text(tenant) + keys.text_prefix(task + _SEPARATOR)
    names = (TASK_DEFS.parse(raw).id.name for _, raw in state.scan(prefix, keys.after(prefix)))
    return [task, *(each for each in names if of_task(state, tenant, each) == task)]


def wf_specs(state: Transaction, tenant: str, wf_spec: str) -> list[str]:
    """Like `tasks`, for the name of a WfSpec."""
    if not is_task_name(wf_spec):
        return [wf_spec]
    return [TASK_PREFIX + each for each in tasks(state, tenant, wf_spec.removeprefix(TASK_PREFIX))]


def of_task(state: Readable, tenant: str, task: str) -> str:
    """Returns the name of the task's carrier, or its own if it is no member."""
    carrier = task.rpartition(_SEPARATOR)[0]
    return carrier if carrier and _carries(state, tenant, carrier) and _carries(state, tenant, task) else task


def of_wf_spec(state: Readable, tenant: str, wf_spec: str) -> str:
    """Like `of_task`, for the name of a WfSpec."""
    return TASK_PREFIX + of_task(state, tenant, wf_spec.removeprefix(TASK_PREFIX)) if is_task_name(wf_spec) else wf_spec


def _carries(state: Readable, tenant: str, task: str) -> bool:
    if not version.CARRIER_NAMES.is_active(state):
        return False
    task_def = TASK_DEFS.parse(state.get(task_def_key(tenant, task)) or b"")
    return [each.name for each in task_def.input_vars] == _PARAMETERS
