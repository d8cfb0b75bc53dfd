"""Timers of NodeRuns. A node starts them on arrival, and they take effect only if the NodeRun is still open."""

from collections.abc import Callable
from operator import attrgetter

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.tables import node_run_key
from konik.statemachine.timing import timers
from konik.statemachine.timing.timestamps import milliseconds

Handler = Callable[[Context, NodeRun], bool]


def start(at: At, due_ms: int, subject: str) -> None:
    """Starts a timer that calls the handler registered for `subject`."""
    timer = Timer(subject_created_ms=milliseconds(at.node_run.arrival_time))
    getattr(timer, subject).CopyFrom(at.node_run.id)
    timers.start(at.run.context, due_ms, node_run_key(at.run.context.tenant, at.node_run.id), timer)


def on(subject: str, node_type: str) -> Callable[[Handler], Handler]:
    """Registers `handler(context, node_run)`. If it returns True, the NodeRun is saved and its thread is woken.

    The handler is not called if the NodeRun has finished or its WfRun was deleted. Comparing the arrival time also
    excludes a new WfRun with the same id that has reached the same position.
    """

    def register(handler: Handler) -> Handler:
        @timers.on(subject, wf_run_of=attrgetter("wf_run_id"))
        def fire(context: Context, id: NodeRunId, created_ms: int) -> None:
            run = wf_runs.find(context, id.wf_run_id)
            node_run = None if run is None else run.find_node_run(id.thread_run_number, id.position)
            if run is None or node_run is None or node_run.status in TERMINAL:
                return
            if milliseconds(node_run.arrival_time) != created_ms or node_run.WhichOneof("node_type") != node_type:
                return
            if handler(context, node_run):
                run.save_node_run(node_run)
                wf_runs.wake_thread(context, id)

        return handler

    return register
