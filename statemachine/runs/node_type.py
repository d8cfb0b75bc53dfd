"""The interface of a node type: the functions that the engine calls while a thread is at such a node.

Each type is a module in `nodes/` that registers itself under its kind.
"""

from collections.abc import Callable
from dataclasses import dataclass
from operator import attrgetter
from typing import Any

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import node_run_key
from konik.statemachine.timing import timers

WARNING = 30
"""The level of the lines that the engine itself adds to a NodeRun's log."""


@dataclass(slots=True)
class At:
    """A thread at its current node. `proceed` can leave what it has loaded in `work`, for `output` to use."""

    run: Run
    thread: ThreadRun
    node_run: NodeRun
    plan: NodePlan
    work: Any = None
    turn: bytes = b""
    """The `NodeRun.turn` that the thread is taking, if it had to wait for one."""
    waited_ms: int = 0
    """For a wait that replaces one of an earlier version: how long that had lasted. Its timers count this time."""


def end_times_ms(node_run: NodeRun) -> list[int]:
    """Returns the step's deadline and its timeout, as far as it has them."""
    return [milliseconds(getattr(node_run, field)) for field in ("deadline", "timeout") if node_run.HasField(field)]


def start_ms(node_run: NodeRun) -> int:
    """Returns the time from which a step's timers count."""
    form = node_run.user_task
    return milliseconds(form.first_asked_time if form.HasField("first_asked_time") else node_run.arrival_time)


def at_node(context: Context, id: NodeRunId) -> At | None:
    """Returns the thread at that NodeRun. None if it has left the node, or if the WfRun or the thread is gone."""
    run = wf_runs.find(context, id.wf_run_id)
    thread = None if run is None else run.active_thread(id.thread_run_number)
    if run is None or thread is None or thread.current_node_position != id.position:
        return None
    node_run = run.node_run(thread)
    if run.wf_run.old_wf_spec_versions and not run.is_mixed and node_run.wf_spec_id != run.wf_run.wf_spec_id:
        if version.ENDED_THREADS_IGNORED.is_active(context.txn):
            return None  # The thread had ended when its run migrated, so the new version may lack its node.
    return At(run, thread, node_run, run.node_plan(node_run))


@dataclass(frozen=True, slots=True)
class NodeType:
    """The callbacks of one type of node. `arrive` and `proceed` may raise NodeFailure.

    * `arrive` starts the work, and is called once.
    * `proceed` returns whether the work is done. It is called in each pass until it is.
    * `output` returns the value that other nodes can refer to.
    * `can_halt` stops the work if it can, and returns whether it has stopped.
    * `ended` is called when the NodeRun has ended in any way, and removes what `arrive` registered elsewhere.
    * `always_waits` says that the work is never done when `arrive` returns, which saves a pass.
    """

    kind: Kind
    arrive: Callable[[At], None] = lambda at: None
    proceed: Callable[[At], bool] = lambda at: True
    output: Callable[[At], VariableValue | None] = lambda at: None
    can_halt: Callable[[At], bool] = lambda at: True
    ended: Callable[[At], None] = lambda at: None
    always_waits: bool = False


NODE_TYPES: dict[Kind, NodeType] = {}


def register(node_type: NodeType) -> NodeType:
    if node_type.kind in NODE_TYPES:
        raise ValueError(f"the node type {node_type.kind} is registered twice")
    NODE_TYPES[node_type.kind] = node_type
    return node_type


TimerHandler = Callable[[Context, NodeRun], bool]


def start_timer(at: At, due_ms: int, subject: str) -> None:
    """Starts a timer that calls the handler registered for `subject`."""
    timer = Timer(subject_created_ms=milliseconds(at.node_run.arrival_time))
    getattr(timer, subject).CopyFrom(at.node_run.id)
    timers.start(at.run.context, due_ms, node_run_key(at.run.context.tenant, at.node_run.id), timer)


def on_timer(subject: str, kind: Kind) -> Callable[[TimerHandler], TimerHandler]:
    """Registers `handler(context, node_run)`. If it returns True, the NodeRun is saved and its thread is woken.

    The handler is not called if the NodeRun has finished or its WfRun was deleted. Comparing the arrival time also
    excludes a new WfRun with the same id that has reached the same position.
    """

    def register(handler: TimerHandler) -> TimerHandler:
        @timers.on(subject, wf_run_of=attrgetter("wf_run_id"))
        def fire(context: Context, id: NodeRunId, created_ms: int) -> None:
            run = wf_runs.find(context, id.wf_run_id)
            node_run = None if run is None else run.find_node_run(id.thread_run_number, id.position)
            if run is None or node_run is None or node_run.status in TERMINAL:
                return
            if milliseconds(node_run.arrival_time) != created_ms or kind_of(node_run) != kind:
                return
            if handler(context, node_run):
                run.save_node_run(node_run)
                wf_runs.wake_thread(context, id)

        return handler

    return register


def current_node(run: Run, thread: ThreadRun) -> At:
    node_run = run.node_run(thread)
    return At(run, thread, node_run, run.node_plan(node_run))
