"""Keeps what is needed to run a workflow's programs again over the stored steps of a run.

Programs are deterministic, and the steps hold most of what they have read. This module adds the rest. A run with one
thread that only calls tasks, and assigns none of its inputs, stores nothing more. No query returns a `KeptValue`.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from konik.api.pb.internal_pb2 import KeptValue
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits, version
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import Preamble
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES, child_result_part, first_input_part, wf_spec_key
from konik.statemachine.version.released.untyped.dataflow import after_change


def keep_first_input(run: Run, variable: Variable) -> None:
    """Call it before the Variable of an input is overwritten. In a run of an earlier version, that may not be first."""
    key = run.prefix + first_input_part(variable.id.name)
    is_known = version.RETRACEABLE_HISTORY.is_in(run.wf_run.machine_version) or _is_first_overwrite(run, variable)
    if is_known and not run.context.has(key):
        run.context.save(KEPT_VALUES, key, KeptValue(value=variable.value, masked=variable.masked))


def keep_child_result(at: At, result: VariableValue, *, is_masked: bool) -> None:
    """Copies the result of an awaited child workflow, because the child can be deleted earlier."""
    run, id = at.run, at.node_run.id
    if version.RETRACEABLE_HISTORY.is_active(run.context.txn):
        kept = KeptValue(value=result, masked=is_masked)
        run.context.save(KEPT_VALUES, run.prefix + child_result_part(id.thread_run_number, id.position), kept)


def drop_child_result(run: Run, node_run: NodeRun) -> None:
    if node_run.HasField("wait_for_child_wf"):
        run.context.remove(
            KEPT_VALUES, run.prefix + child_result_part(node_run.id.thread_run_number, node_run.id.position)
        )


def set_sequence(run: Run, node_run: NodeRun) -> None:
    """Orders a new NodeRun by its place in the log, so that the threads need not write a shared counter."""
    if version.RETRACEABLE_HISTORY.is_active(run.context.txn):
        node_run.sequence = next_sequence(run)


def next_sequence(run: Run) -> int:
    return (run.context.index << keys.COUNTER_BITS) + run.context.next_number()


def keep_repair(run: Run, repair: KeptRepair) -> None:
    key = run.prefix + keys.PART_KEPT_REPAIR + keys.long(next_sequence(run))
    run.context.txn.put(key, repair.SerializeToString(deterministic=True))


def next_repair(run: Run, after: int) -> tuple[int, KeptRepair] | None:
    """Returns the first repair whose sequence is greater, with that sequence."""
    prefix = run.prefix + keys.PART_KEPT_REPAIR
    found = (
        run.context.txn.first(prefix + keys.long(after + 1), keys.after(prefix)) if run.wf_run.repairs_made else None
    )
    return None if found is None else (int.from_bytes(found[0][len(prefix) :], "big"), KeptRepair.FromString(found[1]))


def repairs_since(run: Run, after: int, before: int = 2**64) -> Iterator[tuple[int, KeptRepair]]:
    """Yields the repairs between two sequences, each with its own."""
    while (found := next_repair(run, after)) is not None and found[0] < before:
        run.context.fuel += limits.FUEL_PER_VARIABLE
        after = found[0]
        yield found


def is_rewound(run: Run, position: int) -> bool:
    """Returns whether a rewind has abandoned this position of thread 0."""
    return any(each.abandoned_from <= position <= each.abandoned_through for _, each in repairs_since(run, 0))


def assigned_since(run: Run, after: int) -> list[str]:
    """Returns the variables that operators have set since a sequence, by the names that they had then."""
    return sorted({repair.name for _, repair in repairs_since(run, after)} - {""})


def name_in(plan: Plan, run: Run, name: str) -> str:
    """Returns what a version calls the variable that had this name in one of the run's versions."""
    if name in plan.entrypoint.variables or not version.FAITHFUL_REPAIRS.is_active(run.context.txn):
        return name
    earlier = (run.context.plan(wf_spec_key(run.context.tenant, id)) for id in run.wf_run.old_wf_spec_versions)
    for old, new in pairwise((*filter(None, earlier), run.plan, plan)):
        run.context.fuel += limits.FUEL_PER_VARIABLE
        if name not in plan.entrypoint.variables:
            name = old.programs.usages.name_in(new.programs.usages, name)
    return name


def read_part(run: Run, part: bytes) -> dict[bytes, bytes]:
    prefix = run.prefix + part
    found = {key[len(prefix) :]: value for key, value in run.context.txn.scan(prefix, keys.after(prefix))}
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(found)
    return found


def write_part(run: Run, part: bytes, content: dict[bytes, bytes]) -> None:
    """Replaces all keys of a part of the run that has no indexes."""
    old = read_part(run, part)
    changed = [key for key in sorted(old.keys() | content.keys()) if old.get(key) != content.get(key)]
    run.context.fuel += limits.FUEL_PER_WRITE * len(changed)
    run.context.txn.write({run.prefix + part + key: content.get(key) for key in changed})


# Legacy: the behaviour and the data of earlier versions.


def _is_first_overwrite(run: Run, variable: Variable) -> bool:
    if not _changes_only_by_assignment(run, name := variable.id.name):
        return False
    is_only = name in run.plan.programs.conditions.assigned_once and name not in assigned_since(run, 0)
    return is_only or has_first_collection(run, variable)


def has_first_collection(run: Run, variable: Variable) -> bool:
    """An assignment of a collection empties its Variable (see `mirror.py`), so a stored one is still the input."""
    name, declared = variable.id.name, run.plan.programs.document.get("variables", {}).get(variable.id.name)
    if type(declared) is not list or declared[0] not in ("list", "dict", "set", "record"):
        return False
    return bool(variable.value.json_arr or variable.value.json_obj) and _changes_only_by_assignment(run, name)


def _changes_only_by_assignment(run: Run, name: str) -> bool:
    """Another version may have done anything to the Variable, and an indexed collection follows its mutations."""
    if run.wf_run.old_wf_spec_versions or name in run.plan.entrypoint.indexed_documents:
        return False
    return version.VALUE_IDENTITY.is_active(run.context.txn)


def preamble(plan: Plan, thread: ThreadRun, step: NodePlan, names: Sequence[str]) -> Preamble | None:
    """Returns the statements that version 3 runs again after these variables have changed. See `recomputation.py`."""
    if not names or thread.number:
        return None
    try:
        found = plan.programs.dataflow.preamble(step.name)
    except Rejection:
        return None
    return None if found is None else after_change(found, names)
