"""Lets a rescue repeat a step whose result, event or answer the code could not read.

That error is raised in the program after the step, so a migration to a corrected type can still read the value. Only a
rescue moves the failure to the step. From then on, the history is that of any step that has failed and was rescued.
"""

from typing import Final

from konik.api.pb.enums_pb2 import COMPLETED, TASK_OUTPUT_SERDE_ERROR
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_block
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.scheduling import threads
from konik.statemachine.engines.python.live.sessions import results
from konik.statemachine.engines.python.live.steps import STEPS, task
from konik.statemachine.runs.node_type import At
from konik.statemachine.storage.tables import NODE_RUNS, node_run_part

_OF_DECODING: Final = frozenset({"TypeError", "ValueError"})


def step_before(at: At) -> At | None:
    """Returns the previous step, if the thread has failed because it could not read that step's output."""
    run, failed = at.run, at.node_run
    if at.plan.kind != Kind.NOP or len(failed.failures) != 1 or _OF_DECODING.isdisjoint(failed.failures[0].classes):
        return None
    if not version.UNREAD_OUTPUTS.is_active(run.context.txn):
        return None
    earlier = run.find_node_run(at.thread.number, failed.id.position - 1)
    if earlier is None or earlier.status != COMPLETED or earlier.wf_spec_id != run.wf_run.wf_spec_id:
        return None
    step = At(run, at.thread, earlier, run.node_plan(earlier))
    if [edge.sink for edge in step.plan.edges] != [at.plan.name] or (output := _output(step)) is None:
        return None
    run.context.spend(len(at.plan.program))
    read = _first_read(parse_block(at.plan.program))
    is_unread = read is not None and results.is_unreadable(run, read.described, output, step.plan.kind == Kind.TASK)
    return step if is_unread else None


def _output(step: At) -> VariableValue | None:
    """A child workflow would give the same result again, and a batch has events that the code has already read."""
    is_batch = (
        step.plan.kind == Kind.EXTERNAL_EVENT and step.plan.name in step.run.plan.batches[step.thread.thread_spec_name]
    )
    can_repeat = step.plan.kind == Kind.TASK or (step.plan.traits.takes_message and not is_batch)
    return STEPS[step.plan.kind].stored_output(step) if can_repeat else None


def _first_read(program: tree.Block) -> tree.StepOutput | None:
    """Finds the output only in the first expression. The program has then changed nothing when it fails to read it."""
    match next((each for each in program if not isinstance(each, tree.SetPlace)), None):
        case tree.If(first) | tree.For(_, first) | tree.Assign(_, first) | tree.Do(first):
            return next(iter(walker.find(first, tree.StepOutput)), None)
    return None


def blame_step(at: At) -> At:
    """Moves the thread and its failure back to `step_before`, if there is one. Returns where the thread stands."""
    if (step := step_before(at)) is None:
        return at
    run, moved = at.run, ("status", "failures", "error_message", "hold", "repairs")
    step.node_run.MergeFrom(NodeRun(**{x.name: value for x, value in at.node_run.ListFields() if x.name in moved}))
    run.save_node_run(step.node_run)
    run.context.remove(NODE_RUNS, run.prefix + node_run_part(at.thread.number, at.node_run.id.position))
    at.thread.current_node_position -= 1
    threads.save(run, at.thread)
    if step.plan.kind == Kind.TASK:
        (call := task.task_of(step)).set_status(TASK_OUTPUT_SERDE_ERROR)
        call.save()
    return step
