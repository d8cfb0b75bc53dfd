"""What must be true of limits and permits, in the states of all partitions together."""

from collections import Counter

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED
from konik.statemachine import meta
from konik.statemachine.context import Context, Plans
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.permits import claims, limit_keys, waiters
from konik.statemachine.runs.tasks import task_runs
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import CLAIMS, LIMIT_KEYS, PARTS, TASK_RUNS

TENANT = "default"


def _table(view, table):
    return list(view.scan(table, keys.after(table)))


def _context(view):
    return Context(view, Plans(), TENANT, "", meta.now_ms(view), 0, 0)


def _parts(view, table):
    for key, raw in _table(view, keys.WF_RUN):
        if PARTS.get(key[keys.end_of_wf_run(key) :][:1]) is table:
            yield table.parse(raw)


def stored_keys(view):
    """Yields each key's state, settings, holders and waiters."""
    for _, raw in _table(view, keys.LIMIT_KEY):
        state = LIMIT_KEYS.parse(raw)
        rows = waiters.rows(TENANT, state.id)
        held, waiting = (list(waiters.listed(view, rows + part)) for part in (waiters.HOLDERS, waiters.QUEUE))
        yield state, limit_keys.settings_of(_context(view), state), held, waiting


def check_at_rest(*views):
    """All messages must have been delivered. Keys and runs agree, and nobody waits beside a free permit."""
    at_keys, at_runs = set(), set()
    for view in views:
        _check_keys(view)
        at_keys |= {(x.id, x.is_granted) for _, _, held, waiting in stored_keys(view) for x in (*held, *waiting)}
        for claim in _parts(view, CLAIMS):
            _check_owner(view, claim.permits[0])
            at_runs |= {(each.id, each.is_granted) for each in (*claim.permits, *claim.placeholders) if each.id}
        for task in _parts(view, TASK_RUNS):
            _check_task(view, task)
    assert at_keys == at_runs, f"only keys know {at_keys - at_runs}, and only runs know {at_runs - at_keys}"


def check_nothing_is_left(*views):
    for view in views:
        left = [key for table in (keys.LIMIT_KEY, keys.PERMIT, keys.LIMIT_BACKLOG) for key, _ in _table(view, table)]
        assert not left and not list(_parts(view, CLAIMS)), f"permits are left: {left}"


def _check_keys(view):
    backlog = Counter()
    for state, settings, held, entries in stored_keys(view):
        waiting = [each for each in entries if not each.is_placeholder]
        borrowers = sum(map(waiters.is_borrowing_call, held))
        counts = len(held) - borrowers, borrowers, len(waiting)
        assert (state.holders, state.borrowers, state.waiters) == counts, f"{state} has other rows"
        assert state.reserved == sum(each.cost for each in held if each.is_metered and not each.has_started)
        is_full = settings.HasField("concurrent") and state.holders >= settings.concurrent
        is_delayed = state.due_ms or settings.HasField("rate") and (state.reserved or not settings.rate.count)
        is_queue_empty = len(entries) == state.in_lanes
        assert is_queue_empty or is_full or is_delayed, f"{state} has a waiter beside a free permit"
        assert held or entries or state.due_ms or state.override.ByteSize() or state.spent, f"{state} is idle"
        backlog[state.id.name] += len(waiting)
    for name, count in backlog.items():
        assert waiters.backlog(view, TENANT, name)[0] == count, f"the backlog of {name} is counted wrongly"


def _check_owner(view, permit):
    if permit.HasField("task"):
        status = task_runs.find(_context(view), permit.task).task_run.status
        assert status in (TASK_PENDING, TASK_SCHEDULED, TASK_RUNNING), f"a finished task has {permit}"
    elif permit.HasField("thread"):
        thread = wf_runs.find(_context(view), permit.thread.wf_run_id).thread(permit.thread.thread_run_number)
        assert thread.status not in wf_runs.TERMINAL or thread.rescuable, f"a finished thread has {permit}"


def _check_task(view, task):
    if task.permits and task.status in (TASK_SCHEDULED, TASK_RUNNING):
        claim = claims.find(_context(view), task.id)
        assert claim and all(each.is_granted for each in claim.permits), f"{task.id} runs without its permits"
