"""Checks migration plans, which move a WfRun from one version of its WfSpec to another."""

from collections import defaultdict
from collections.abc import Mapping

from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.api.pb.workflow_migration_pb2 import (
    MigrationVars,
    NodeMigrationPlan,
    ThreadMigrationPlan,
    ThreadMigrationPlanRequest,
    WorkflowMigrationPlan,
)
from konik.api.programs.steps.traits import traits_of
from konik.api.programs.walker import closure
from konik.statemachine.moves.analysis.carryover import carryover
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs import class_changes
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.values import work
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.static.inference import variables_used
from konik.statemachine.values.struct_defs import StructDefs


def checked(
    migrations: Mapping[str, ThreadMigrationPlanRequest], source: WfSpec, destination: WfSpec, meter: work.WorkMeter
) -> dict[str, ThreadMigrationPlan]:
    """Returns the migration of each thread, with the threads that must migrate before it.

    Raises INVALID_ARGUMENT or FAILED_PRECONDITION.
    """
    if bool(source.module) != bool(destination.module):
        raise failed_precondition(
            "runs cannot migrate between a WfSpec with a module and one without, such as a workflow that an earlier "
            "release compiled; let them finish"
        )
    if not migrations:
        raise invalid("thread_migrations is empty: the plan would change nothing")
    for name in sorted(migrations):
        _check_thread(name, migrations[name], source, destination)
    targets = {migration.new_thread_name for migration in migrations.values()}
    dependencies, found = _Dependencies(source, destination, targets, meter), {}
    for name in sorted(migrations):
        new = migrations[name].new_thread_name
        plan = ThreadMigrationPlan(new_thread_name=new, node_migrations=migrations[name].node_migrations)
        if not source.module:
            plan.thread_spec_dependencies.extend(dependencies.of(name, new))
        found[name] = plan
    return found


def missing_variables(
    migrations: Mapping[str, ThreadMigrationPlan], old: Plan, new: Plan, meter: work.WorkMeter
) -> list[str]:
    """Checks a plan between WfSpecs with modules, and returns the variables that need a value when it is applied.

    Raises FAILED_PRECONDITION.
    """
    if not old.spec.module:
        return []
    missing = set()
    names = sum(len(plan.programs.owned[plan.entrypoint.name]) for plan in (old, new))
    classes = len(old.programs.module.definitions.classes)
    for thread in sorted(migrations):
        nodes = migrations[thread].node_migrations
        if nodes and thread != old.entrypoint.name:
            raise failed_precondition(
                f"Cannot migrate from a node of thread {thread}: concurrent branches and interrupt handlers finish in "
                f"the old version. Name a node of thread {old.entrypoint.name} that follows them"
            )
        for source in sorted(nodes):
            meter.spend((names + classes) * work.PER_PART)
            missing.update(carryover(old, source, new, nodes[source].new_node_name).missing)
    before, after = old.programs.module.definitions.classes, new.programs.module.definitions.classes
    if (problem := next(class_changes.incompatibilities(before, after), None)) is not None:
        raise failed_precondition(f"Cannot migrate the objects that runs have stored: {problem}")
    return sorted(missing)


def check_values(
    plan: WorkflowMigrationPlan, given: Mapping[str, MigrationVars], new: Plan, struct_defs: StructDefs
) -> None:
    """Checks the values that a request gives to the variables of the new version. Raises INVALID_ARGUMENT."""
    targets = {migration.new_thread_name for migration in plan.thread_migrations.values()}
    for thread in sorted(given):
        if thread not in targets:
            raise invalid(f"the plan sends no thread to {thread}")
        assignments, declared = given[thread].var_assignment_by_var_name, new.threads[thread].variables
        for name in sorted(assignments):
            if name not in declared:
                raise invalid(f"thread {thread} has no variable {name}")
            if assignments[name].HasField("literal_value"):
                type_def = declared[name].var_def.type_def
                try:
                    ingest(assignments[name].literal_value, type_def, f"variable {name}", struct_defs)
                except InvalidValue as error:
                    raise invalid(str(error)) from error
            elif new.spec.module:
                raise invalid(f"the value for {name} must be a literal, because the WfSpec has a module")


def _check_thread(name: str, migration: ThreadMigrationPlanRequest, source: WfSpec, destination: WfSpec) -> None:
    new = migration.new_thread_name
    if name not in source.thread_specs:
        raise invalid(f"Source WfSpec has no threadSpec {name}")
    if new not in destination.thread_specs:
        raise invalid(f"Destination WfSpec has no threadSpec {new}")
    from_entrypoint, to_entrypoint = name == source.entrypoint_thread_name, new == destination.entrypoint_thread_name
    if from_entrypoint and not to_entrypoint:
        raise invalid(f"Entrypoint thread '{name}' cannot migrate to non-entrypoint thread '{new}'")
    if to_entrypoint and not from_entrypoint:
        raise invalid(f"Child thread '{name}' cannot migrate to entrypoint thread '{new}'")
    _check_nodes(migration.node_migrations, (name, source.thread_specs[name]), (new, destination.thread_specs[new]))


def _check_nodes(
    migrations: Mapping[str, NodeMigrationPlan], old: tuple[str, ThreadSpec], new: tuple[str, ThreadSpec]
) -> None:
    for name in sorted(migrations):
        leaves = _node(old, name, "source")
        arrives = _node(new, migrations[name].new_node_name, "destination")
        if not traits_of(leaves).does_work:
            raise invalid(f"Cannot migrate from node {name}: no thread waits there")
        if not traits_of(arrives).does_work:
            raise invalid(f"Cannot migrate to node {migrations[name].new_node_name}: no thread waits there")


def _node(thread: tuple[str, ThreadSpec], name: str, which: str) -> Node:
    if name not in thread[1].nodes:
        raise invalid(f"ThreadSpec {thread[0]} on {which} WfSpec does not have node {name}")
    return thread[1].nodes[name]


class _Dependencies:
    """Finds the threads that must migrate before another one. It reads each WfSpec once, for all threads of a plan."""

    def __init__(self, source: WfSpec, destination: WfSpec, targets: set[str], meter: work.WorkMeter) -> None:
        self._targets, self._meter = targets, meter
        self._used = {name: sorted(variables_used(destination.thread_specs[name])) for name in targets}
        self._owners = {
            each.var_def.name: name
            for name, thread in destination.thread_specs.items()
            for each in thread.variable_defs
        }
        self._declared = {
            name: [each.var_def.name for each in thread.variable_defs] for name, thread in source.thread_specs.items()
        }
        self._starters = defaultdict[str, list[str]](list)
        for name, thread in source.thread_specs.items():
            for started in _started(thread):
                self._starters[started].append(name)

    def of(self, old: str, new: str) -> list[str]:
        """Returns the destination threads that must migrate first, because they own new variables that it reads."""
        visible, needed = self._visible(old), set()
        self._meter.spend(len(visible) + len(self._used[new]))
        for variable in self._used[new]:
            owner = self._owners[variable]
            if variable in visible or owner == new:
                continue
            if owner not in self._targets:
                raise failed_precondition(
                    f"The variable '{variable}' is required by destination thread '{new}' but the thread that defines "
                    f"it ('{owner}') is not included in this migration plan"
                )
            needed.add(owner)
        return sorted(needed)

    def _visible(self, thread: str) -> set[str]:
        """Returns the variables of the thread, and of all its possible ancestors."""
        above = closure([thread], lambda name: self._starters[name])
        self._meter.spend(sum(1 + len(self._starters[name]) for name in above))
        return {variable for name in above for variable in self._declared[name]}


def _started(thread: ThreadSpec) -> set[str]:
    """Returns the children and handlers that the thread can start."""
    found = {interrupt.handler_spec_name for interrupt in thread.interrupt_defs}
    for node in thread.nodes.values():
        found |= {handler.handler_spec_name for handler in node.failure_handlers}
        found |= {handler.handler_spec_name for handler in node.wait_for_threads.per_thread_failure_handlers}
        found |= {node.start_thread.thread_spec_name, node.start_multiple_threads.thread_spec_name}
    return found
