"""Finds the workflow of each change, and the changes that a subscription selects."""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from operator import attrgetter
from typing import Any, Final

from konik.api.pb import changes_pb2 as pb
from konik.statemachine import version
from konik.statemachine.context import Context, Written
from konik.statemachine.feed import subscriptions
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


class SubscriptionFilter:
    """The fields of a subscription, in a form that is quick to read."""

    def __init__(self, subscription: pb.Subscription) -> None:
        self.id, self.max_bytes = subscription.id, subscription.max_bytes
        self.kinds, self._statuses = frozenset(subscription.kinds), frozenset(subscription.statuses)
        self.workflows = frozenset(subscription.workflows)

    def covers(self, context: Context, workflow: str) -> bool:
        names = self.workflows
        return not names or workflow in names or carriers.of_wf_spec(context.txn, context.tenant, workflow) in names

    def select(self, context: Context, changes: Iterable[Recorded]) -> list[Recorded]:
        # Only WfRuns have these statuses, so the filter lets changes of other kinds pass.
        return [
            each
            for each in changes
            if each.kind in self.kinds
            and (not self.workflows or self.covers(context, each.workflow))
            and (not self._statuses or each.kind != pb.CHANGE_WF_RUN or each.status in self._statuses)
        ]


class TenantFilters:
    """The filters of one tenant. It is cached until any definition changes."""

    def __init__(self, context: Context) -> None:
        self.filters = [SubscriptionFilter(each) for each in subscriptions.of(context)]
        self.kinds = {kind for each in self.filters for kind in each.kinds}
        self._covers_all = any(not each.workflows for each in self.filters)
        self._is_covered: dict[str, bool] = {}

    @classmethod
    def of(cls, context: Context) -> TenantFilters:
        known: TenantFilters | None = context.plans.links.get(key := ("feed", context.tenant))
        if known is None:
            known = context.plans.links[key] = cls(context)
        return known

    def may_cover(self, context: Context, write: Written) -> bool:
        """Returns False if the object names a workflow that no filter covers."""
        if self._covers_all or write.table not in _NAMES:
            return True
        workflow = write.workflow = write.workflow or _NAMES[write.table](write.table.parse(write.after or b""))
        if workflow not in self._is_covered:
            self._is_covered[workflow] = any(each.covers(context, workflow) for each in self.filters)
        return self._is_covered[workflow]
