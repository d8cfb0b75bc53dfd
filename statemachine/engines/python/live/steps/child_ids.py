"""The ids that a workflow chooses for its children.

A child's id is its parent's, `_` and the chosen part. Ids with the same text have one home, so every collision shows in
this partition. A run uses each id once. A rewind, a restart or a new run with the parent's id begins again, and its
child then replaces the finished one from before, unless that has a failed compensation. No other run is ever replaced.
A taken id, or an argument of the wrong type, raises `ChildNotStarted`.
"""

from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.wf_run_pb2 import CHILD, WfRun
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.sessions import masks, recording
from konik.statemachine.engines.python.live.steps.step import value_of
from konik.statemachine.limits.names import is_name
from konik.statemachine.runs import failures, ids, run_actions, termination, wf_runs
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.incidents import compensations
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key

_ACTION = "compute the id of a child workflow"


def make_available(at: At) -> None:
    """Checks the id of the child that is about to start, and deletes its predecessor. Raises NodeFailed."""
    run = at.run
    id = WfRunId(id=_chosen(at), parent_wf_run_id=run.wf_run.id)
    if (stored := run.context.load(WF_RUNS, wf_run_key(run.context.tenant, id))) is None:
        return
    if version.WIDE_CHILD_IDS.is_active(run.context.txn):
        _require_same_parent(run, id, stored)
    existing = wf_runs.find(run.context, id)
    if existing is None:
        raise _taken(run, id, "is being deleted. Rescue this run")
    if (obstacle := _obstacle(run, existing)) is not None:
        raise _taken(run, id, obstacle)
    termination.replace(existing, run_actions.by_parent(existing))


def _chosen(at: At) -> str:
    given = at.plan.node.run_child_wf.child_id
    if not version.WIDE_CHILD_IDS.is_active(at.run.context.txn):
        return _legacy_chosen(at)
    try:
        if given.program:
            masks.require_unmasked(at.run, _ACTION)
    except NodeFailed as error:
        raise (error if _is_earlier_code(at.run) else _invalid(at.run, error.failure.message)) from None
    if not ids.is_valid(own := value_of(at, given).str):
        raise _invalid(at.run, f"a child's id has {ids.RULE}, unlike {own[:40]!a}")
    return own


def _require_same_parent(run: Run, id: WfRunId, stored: WfRun) -> None:
    """The child `b_c` of `a`, the child `c` of `a_b` and a client's `a_b_c` all have one text."""
    has_parent = stored.HasField("parent_trigger")
    if _is_earlier_code(run) and (not has_parent or stored.id.id == id.id):
        return  # Version 4 has these collisions too, and leaves them to `_obstacle`.
    if not has_parent or stored.id != id:
        starter = f"another run, {keys.wf_run_text(stored.id.parent_wf_run_id)}" if has_parent else "a client"
        advice = "Choose another id for the child workflow"
        raise _invalid(run, f"the run {keys.wf_run_text(id)} was started by {starter}. {advice}")


def _invalid(run: Run, message: str) -> NodeFailed:
    """No child has run, so the failure is no Exception: code that tolerates a failed child must not catch it."""
    failure = failures.technical("VAR_SUB_ERROR", message)
    if not _is_earlier_code(run):
        failure.classes[:] = "InvalidChildId", "BaseException"
    return NodeFailed(failure)


def _taken(run: Run, id: WfRunId, obstacle: str) -> NodeFailed:
    has_class = version.UNSTARTED_CHILDREN.is_in(run.plan.programs.module.definitions.language)
    classes = [failures.CHILD_NOT_STARTED] if has_class else []
    return NodeFailed(failures.technical("CHILD_FAILURE", f"the run {keys.wf_run_text(id)} {obstacle}", classes))


def _obstacle(parent: Run, existing: Run) -> str | None:
    if not existing.wf_run.HasField("parent_trigger"):
        return "was started by a client. Choose another id for the child workflow"
    if _is_own(parent, existing.wf_run.parent_trigger.triggering_node_run, existing):
        return "is already a child of this run. Choose another id"
    if existing.wf_run.status not in TERMINAL:
        return "has not finished. Let it finish or abort it, and then rescue this run"
    if compensations.is_owed(existing):
        return "has a failed compensation. Rescue or dismiss that, and then rescue this run"
    return None


def _is_own(run: Run, start: NodeRunId, child: Run) -> bool:
    """Returns whether the step that has started the child is part of the run's present history."""
    node_run = run.find_node_run(start.thread_run_number, start.position)
    if node_run is None or keys.wf_run(run.context.tenant, node_run.run_child_wf.child_wf_run_id) != child.prefix:
        return False
    thread, position = run.thread(start.thread_run_number), start.position
    while thread.type == CHILD:
        thread, position = run.thread(thread.parent_thread_id), thread.group_position
    if thread.number:  # A rewind keeps what handlers have done.
        return thread.number > run.wf_run.earlier_threads
    return position > run.wf_run.first_position and not recording.is_rewound(run, position)


# Legacy: the behaviour and the data of earlier versions.


def _is_earlier_code(run: Run) -> bool:
    """Returns whether the code gets the failures of version 4. It keeps the wider ids, which version 5 has allowed."""
    language = run.plan.programs.module.definitions.language
    return version.CATCHABLE_CHILD_IDS.is_active(run.context.txn) and not version.WIDE_CHILD_IDS.is_in(language)


def _legacy_chosen(at: At) -> str:
    run, given = at.run, at.plan.node.run_child_wf.child_id
    if given.program:
        masks.require_unmasked(run, _ACTION)
    own = value_of(at, given).str
    if len(own) > limits.WF_RUN_ID_CHARACTERS_MAX or not is_name(own):
        rule = f"up to {limits.WF_RUN_ID_CHARACTERS_MAX} ASCII letters, digits and inner hyphens"
        raise NodeFailed(failures.technical("VAR_SUB_ERROR", f"a child's id has {rule}, unlike {own[:40]!a}"))
    return own
