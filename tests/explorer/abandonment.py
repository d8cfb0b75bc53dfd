"""Divides the history of a rewound run into the part that counts and the part that was abandoned.

The laws name a call by its site, so they see only the first part. The calls of the second part get other names.
"""

from math import inf

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import INTERRUPT, WfRun
from konik.testing.engine import Refused

MARKER = "~"
"""It is in the scope of each abandoned call."""


class Abandonment:
    """The abandoned NodeRuns of the root run."""

    def __init__(self, cluster, ledger):
        self.cluster, self.root = cluster, WfRunId(id=cluster.run_id)
        never_ends = ledger.is_terminated and ledger.repairs.is_rewinding
        self.is_pending = never_ends or cluster.get("GetWfRun", self.root, WfRun).HasField("rewind")
        """The rewind has yet to stop the run's step, or to compensate."""
        nodes = cluster.get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=self.root), NodeRunList).results
        marked = [each for each in nodes if each.HasField("abandoned") and not each.id.thread_run_number]
        self._ranges = [(each.id.position, each.abandoned.resumes_at) for each in marked]
        self._ranges += [(ledger.repairs.target, inf)] * self.is_pending
        threads = cluster.get("ListThreadRuns", ListThreadRunsRequest(wf_run_id=self.root), ThreadRunList).results
        self._threads = {each.number: each for each in threads}
        starts = [each for each in nodes if each.run_child_wf.HasField("child_wf_run_id") and self.has(each.id)]
        self._children = [each.run_child_wf.child_wf_run_id for each in starts if not self._is_replaced(each)]
        self._last_of_task = {each.task.task_run_id.task_guid: each.id for each in nodes if each.HasField("task")}
        self._has_replaced = len(self._children) < len(starts)

    def _is_replaced(self, start):
        """Whether a later child has the chosen id of the one that this NodeRun has started."""
        child = self.cluster.get("GetWfRun", start.run_child_wf.child_wf_run_id, WfRun)
        return child.parent_trigger.triggering_node_run != start.id

    def _has_task(self, scheduled):
        if self._has_replaced:
            try:
                self.cluster.get("GetTaskRun", scheduled.task_run_id, TaskRun)
            except Refused:
                return True  # It was deleted with its child.
        id = getattr(scheduled.source, scheduled.source.WhichOneof("task_run_source")).node_run_id
        if id.wf_run_id == self.root:  # No worker may have got the attempt of the call's last NodeRun.
            id = self._last_of_task.get(scheduled.task_run_id.task_guid, id)
        return self.has(id)

    def has(self, id):
        """Whether a NodeRun of the root run or of a descendant is abandoned. Those of handlers never are."""
        run, thread, position = id.wf_run_id, id.thread_run_number, id.position
        while run.HasField("parent_wf_run_id"):
            if run in self._children:
                return True
            run = run.parent_wf_run_id
        if id.wf_run_id != self.root:
            return False
        while thread:
            if (found := self._threads.get(thread)) is None or found.type == INTERRUPT:
                return False
            thread, position = found.parent_thread_id, found.group_position
        return any(start <= position < end for start, end in self._ranges)

    def renamed(self, attempts):
        """Yields the attempts. A rescued call has several NodeRuns, and is abandoned if the last of them is."""
        keys = {each.key for each in attempts if self._has_task(ScheduledTask.FromString(each.scheduled))}
        for each in attempts:
            scope, _, site = each.call.partition("/")
            is_new = each.key in keys and MARKER not in scope
            yield each._replace(call=f"{scope}{MARKER}{each.key.replace('/', '.')}/{site}") if is_new else each


class Part:
    """A cluster that lists only the abandoned NodeRuns, or only the others."""

    def __init__(self, abandonment, is_abandoned):
        self._abandonment, self._is_abandoned = abandonment, is_abandoned
        self.replaced = abandonment.cluster.replaced

    def get(self, method, request, response):
        found = self._abandonment.cluster.get(method, request, response)
        if method != "ListNodeRuns":
            return found
        return NodeRunList(results=[e for e in found.results if self._abandonment.has(e.id) == self._is_abandoned])
