"""Finds the workflow of each change, and the changes that a subscription selects."""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from functools import partial
from operator import attrgetter
from typing import Any, Final

from konik.api.pb import changes_pb2 as pb
from konik.statemachine import version
from konik.statemachine.context import Context, Written
from konik.statemachine.feed.queues import Recorded
from konik.statemachine.security import carriers
from konik.statemachine.storage import tables
from konik.statemachine.storage.tables import WF_RUNS, Table

_NAMES: Final[dict[Table[Any], Callable[[Any], str]]] = {
    WF_RUNS: attrgetter("wf_spec_id.name"),
    tables.VARIABLES: attrgetter("wf_spec_id.name"),
    tables.TASK_RUNS: attrgetter("source.wf_spec_id.name"),
    tables.WF_SPECS: attrgetter("id.name"),
}
"""For the objects that name their workflow."""

_RUN_IDS: Final[dict[Table[Any], Callable[[Any], Any]]] = {
    tables.USER_TASK_RUNS: attrgetter("id.wf_run_id"),
    tables.WORKFLOW_EVENTS: attrgetter("id.wf_run_id"),
    tables.EXTERNAL_EVENTS: attrgetter("id.wf_run_id"),
    tables.RUN_ACTIONS: attrgetter("wf_run_id"),
    tables.CHECKPOINTS: attrgetter("id.task_run.wf_run_id"),
}
"""For those that name only their run."""


class Workflows:
    """The workflows of one tenant's writes in a log entry. Ask in the order of the writes."""

    def __init__(self, context: Context, written: Iterable[Written]) -> None:
        self._context, self._is_active = context, version.FEED_FILTERS.is_active(context.txn)
        self._deleted: defaultdict[bytes, deque[bytes]] = defaultdict(deque)
        """The runs that later writes delete. The state lacks them already, or has another run with their id."""
        self._known: dict[bytes, str] = {}
        for each in written:
            if each.table is WF_RUNS and each.after is None and each.before is not None:
                self._deleted[each.key].append(each.before)

    def of(self, table: Table[Any], raw: bytes) -> str:
        """Returns the name of an object's workflow, or an empty string."""
        if self._is_active and table in _NAMES:
            return _NAMES[table](table.parse(raw))
        if not self._is_active or table not in _RUN_IDS:
            return ""
        key = tables.wf_run_key(self._context.tenant, _RUN_IDS[table](table.parse(raw)))
        if key not in self._known:
            run = self._deleted[key][0] if self._deleted[key] else self._context.txn.get(key)
            self._known[key] = "" if run is None else self.of(WF_RUNS, run)
        return self._known[key]

    def on_deleted(self, key: bytes) -> None:
        self._deleted[key].popleft()
        self._known.pop(key, None)


def selected(context: Context, subscription: pb.Subscription, changes: Iterable[Recorded]) -> list[Recorded]:
    kinds, workflows, statuses = subscription.kinds[:], subscription.workflows[:], subscription.statuses[:]
    carrier_of = partial(carriers.of_wf_spec, context.txn, context.tenant)
    # Only WfRuns have these statuses, so the filter lets changes of other kinds pass.
    return [
        each
        for each in changes
        if each.kind in kinds
        and (not workflows or each.workflow in workflows or carrier_of(each.workflow) in workflows)
        and (not statuses or each.kind != pb.CHANGE_WF_RUN or each.status in statuses)
    ]
