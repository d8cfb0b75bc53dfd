"""What every way of moving does to the stored run: it gets the new version, and its wait continues or is given up."""

from collections.abc import Mapping

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.node_run_pb2 import NodeRun, Repair
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.user_task_pb2 import DONE
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.control import blocks
from konik.statemachine.engines.python.live.history import node_runs, pruning
from konik.statemachine.engines.python.live.sessions import inputs
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.sessions.host import ReadOnlyHost
from konik.statemachine.engines.python.live.steps import STEPS
from konik.statemachine.moves.analysis import misreadings
from konik.statemachine.moves.analysis.carryover import Carryover
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.session import Session
from konik.statemachine.runs import indexed_inputs, repairs, user_tasks, variables
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run, awaiting_parent
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import NODE_RUNS, VARIABLES, node_run_part, variable_part


def give_up(at: At) -> int:
    """Ends a wait that the new version replaces. Returns for how many milliseconds it has lasted."""
    STEPS[at.plan.kind].cancel(at)
    node_runs.end(at, HALTED)
    return at.run.now_ms - milliseconds(at.node_run.arrival_time)


def relabel(run: Run, node_run: NodeRun, thread_spec: str, node: str) -> None:
    """Makes an unfinished NodeRun that of a node in the run's new version."""
    if version.FAITHFUL_HANDOVER.is_active(run.context.txn):
        id = node_run.id
        run.context.remove(NODE_RUNS, run.prefix + node_run_part(id.thread_run_number, id.position))
        run.context.flush()  # Each version counts its NodeRuns, as they are created and deleted.
    node_run.wf_spec_id.CopyFrom(run.wf_run.wf_spec_id)
    node_run.thread_spec_name, node_run.node_name = thread_spec, node
    run.save_node_run(node_run)
    blocks.on_moved(run, node_run.id)


def transfer(run: Run, new: Plan, found: Carryover, given: Mapping[str, VariableValue]) -> None:
    """Moves thread 0 and its values to the new version. No evaluator may be open."""
    main, old = run.threads[0], run.plan
    with evaluator(run, 0) as programs:
        programs.rename(run.plan.entrypoint.spec.temporaries, found.temporaries)
        programs.leave_to(new.programs)
    repairs.record(run, run.node_run(main), Repair(kind=Repair.MIGRATION, wf_spec_id=new.spec.id))
    run.wf_run.old_wf_spec_versions.append(run.wf_run.wf_spec_id)
    run.wf_run.wf_spec_id.CopyFrom(new.spec.id)
    main.wf_spec_id.CopyFrom(new.spec.id)
    main.thread_spec_name = new.entrypoint.name
    run.follow(None)
    run.changed_versions()
    run.save()
    external_events.drop_early(run)
    move_variables(run, main)
    indexed_inputs.update(run)
    pruning.on_migrated(run, old)
    with evaluator(run, 0) as programs:
        for name, value in (*given.items(), *((stack, VariableValue(json_arr="[]")) for stack in found.new_stacks)):
            programs.assign(name, value)


def adopt_version(run: Run, plan: Plan) -> None:
    """Gives the WfRun the version of its threads. That must have a handler for each queued interrupt."""
    wf_run, handlers = run.wf_run, plan.entrypoint.interrupts
    for pending in wf_run.pending_interrupts:
        pending.handler_spec_name = handlers[pending.external_event_id.external_event_def_id.name]
    wf_run.old_wf_spec_versions.append(wf_run.wf_spec_id)
    wf_run.wf_spec_id.CopyFrom(plan.spec.id)
    wf_run.ClearField("pending_switch")
    run.changed_versions()
    external_events.drop_early(run)
    wf_run.has_stored_interrupts = external_events.next_interrupt(run) is not None


def move_variables(run: Run, thread: ThreadRun) -> None:
    """A Variable names the version whose classes render it and whose indexes list it."""
    context = run.context
    variables.create_missing(run, thread)
    for name in run.thread_plan(thread).variables:
        variable = context.load(VARIABLES, key := run.prefix + variable_part(thread.number, name))
        if variable is not None and variable.wf_spec_id != run.wf_run.wf_spec_id:
            context.remove(VARIABLES, key)
            context.flush()
            variable.wf_spec_id.CopyFrom(run.wf_run.wf_spec_id)
            context.save(VARIABLES, key, variable)


def is_answered(at: At) -> bool:
    """A paused run can stand at a form that has its answer, which must not be lost."""
    if at.plan.kind != Kind.USER_TASK:
        return False
    return user_tasks.require(at.run.context, at.node_run.user_task.user_task_run_id).status == DONE


def misread_input(run: Run, new: Plan, names: list[str]) -> str | None:
    """The new version's type would decode an input that is still unread, and its code relies on that type."""
    module, host = new.programs.module, ReadOnlyHost(run.context, run.prefix)
    before, after = Session(run.plan.programs.module, host), Session(module, host)
    for name in names:
        if (problem := inputs.problem(before, after, name, module.definitions.classes)) is not None:
            return f"the input {name} {problem}"
    return None


def misread_by_parent(run: Run, new: Plan) -> list[Finding]:
    """A child changes its version alone, and its parent can keep the old classes of the result."""
    if (parent := awaiting_parent(run)) is None:
        return []
    names = misreadings.of_result(new, parent.plan) - misreadings.of_result(run.plan, parent.plan)
    text = "its parent would misread `{}` in the result; move the parent first"
    return [Finding(kind=Verdict.DIFFERS, text=text.format(name), consent=f"value:{name}") for name in sorted(names)]
