"""Migrates the threads of a WfRun to another version of its WfSpec, each when it reaches a node that the plan names.

A thread that only waits at such a node migrates at once. A running task is never abandoned, so its thread migrates when
it is about to arrive at its next node.
"""

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.workflow_migration_pb2 import ThreadMigrationPlan
from konik.statemachine.runs import variables
from konik.statemachine.runs.node_type import NODE_TYPES, At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run, destination
from konik.statemachine.values.conform import conform
from konik.statemachine.values.expressions.evaluate import evaluate


def leave(at: At) -> str | None:
    """Ends the thread's wait if it can migrate from this node. Returns the target node in the new version, or None."""
    if not at.plan.traits.passes_time:
        return None
    target = redirected(at.run, at.thread, at.plan.name)
    if target is not None:
        NODE_TYPES[at.plan.kind].can_halt(at)
        at.node_run.status = HALTED
        at.run.save_node_run(at.node_run)
        NODE_TYPES[at.plan.kind].ended(at)
    return target


def redirected(run: Run, thread: ThreadRun, node_name: str) -> str | None:
    """Returns the node that replaces this one in the new version. None if the thread cannot migrate here yet."""
    found = _thread_migration(run, thread)
    if found is None or node_name not in found.node_migrations:
        return None
    moved = {each.thread_spec_name for each in run.threads.values() if each.wf_spec_id == _destination(run)}
    waits_for_others = not moved.issuperset(found.thread_spec_dependencies)
    return None if waits_for_others else found.node_migrations[node_name].new_node_name


def _thread_migration(run: Run, thread: ThreadRun) -> ThreadMigrationPlan | None:
    plan = run.migration
    # The plan applies thread by thread, so this one may have migrated already, or not be covered.
    if plan is None or thread.wf_spec_id != plan.old_wfSpec or thread.thread_spec_name not in plan.thread_migrations:
        return None
    return plan.thread_migrations[thread.thread_spec_name]


def _destination(run: Run) -> WfSpecId:
    assert run.migration is not None
    return destination(run.migration)


def change_version(run: Run, thread: ThreadRun) -> None:
    """Switches the thread to the new version. It keeps its variables, and the new ones are created.

    Raises EvaluationError if a value that the migration assigns cannot be computed.
    """
    migration = _thread_migration(run, thread)
    assert migration is not None
    if thread.number == 0:
        run.wf_run.old_wf_spec_versions.append(run.wf_run.wf_spec_id)
        run.wf_run.wf_spec_id.CopyFrom(_destination(run))
    thread.wf_spec_id.CopyFrom(_destination(run))
    thread.thread_spec_name = migration.new_thread_name
    run.changed_versions()
    variables.create_missing(run, thread)
    given = run.wf_run.migration_variables
    if migration.new_thread_name in given:
        scope = Scope(run, thread)
        assignments = given[migration.new_thread_name].var_assignment_by_var_name
        values = {name: evaluate(assignments[name], scope) for name in sorted(assignments)}
        variables.assign(run, scope, {name: conform(values[name], scope.declared(name), scope) for name in values})


def end_if_done(run: Run) -> None:
    """Ends the migration once no unfinished thread runs the old version."""
    if run.migration is None:
        return
    old = run.migration.old_wfSpec
    if all(thread.wf_spec_id != old for thread in run.threads.values() if thread.status not in TERMINAL):
        run.follow(None)
