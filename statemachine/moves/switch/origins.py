"""What a run had when it last switched. Retracing begins there.

It is the heap of the old version. Retracing repeats the switch, so a later fix also reaches the first values of new
variables. The next switch replaces it.
"""

from dataclasses import replace
from itertools import islice
from typing import Final

from konik.api.pb.internal_pb2 import KeptValue, SwitchOrigin
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.moves.analysis.rounds.carry import LoopComparison
from konik.statemachine.moves.switch import plans
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.storage import cells
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES, VARIABLES, first_input_part, variable_part

HEAP: Final = keys.PART_CARRIED + keys.PART_HEAP


def stored(run: Run) -> SwitchOrigin:
    """It is empty if the run has not switched."""
    return SwitchOrigin.FromString(run.context.txn.get(run.prefix + keys.PART_CARRIED) or b"")


def store(run: Run, origin: SwitchOrigin, inputs: dict[str, KeptValue], new: Plan) -> None:
    """Call it before the heap and the version change."""
    heap = _copy_of_heap(run)
    origin.has_heap = heap is not None
    run.wf_run.ClearField("switched_from")
    if not plans.is_legacy(run.context, new):
        run.wf_run.switched_from.CopyFrom(run.plan.spec.id)
        _copy_plan(run, origin, run.plan, new)
    recording.write_part(run, HEAP, heap or {})
    run.context.txn.put(run.prefix + keys.PART_CARRIED, origin.SerializeToString(deterministic=True))
    for name, first in inputs.items():
        run.context.save(KEPT_VALUES, run.prefix + first_input_part(name), first)


def _copy_plan(run: Run, origin: SwitchOrigin, old: Plan, new: Plan) -> None:
    """The run keeps its part of the plan, because the definition ends with the next deploy."""
    loop = plans.stored(run.context, old, new).loop(origin.head).after_set(origin.pinned)
    loop = replace(loop, carry=loop.carry and replace(loop.carry, overrides={}))
    origin.plan.CopyFrom(plans.encoded(old, new, LoopComparison({origin.head: loop}, (), ())))


def on_moved(run: Run) -> None:
    """Call it when retracing has given the run another version, to which its switch now leads."""
    if run.wf_run.HasField("switched_from"):
        old = run.context.existing_plan(run.wf_run.switched_from)
        _copy_plan(run, origin := stored(run), old, run.plan)
        run.context.txn.put(run.prefix + keys.PART_CARRIED, origin.SerializeToString(deterministic=True))


def _copy_of_heap(run: Run) -> dict[bytes, bytes] | None:
    """Returns None if the heap is too large."""
    host, prefix = RunHost(run), run.prefix + keys.PART_HEAP
    if ProbingSession(run.plan.programs.module, host).heap_bytes > limits.HEAP_BYTES_RETRACED_MAX:
        return None
    found = islice(run.context.txn.scan(prefix, keys.after(prefix)), limits.CELLS_COPIED_MAX + 1)
    heap = {key.removeprefix(prefix): cell for key, cell in found}
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(heap)
    if len(heap) > limits.CELLS_COPIED_MAX:
        return None
    return {key: cells.standalone(host, key, cell) for key, cell in heap.items()}


def drop_heap(run: Run) -> None:
    """Call it when the NodeRun of the switch is dropped, without which nothing can be retraced."""
    recording.write_part(run, HEAP, {})


def forget(run: Run) -> None:
    """Call it when the run restarts."""
    if run.wf_run.switch_position:
        recording.write_part(run, keys.PART_CARRIED, {})
    if run.wf_run.HasField("switched_from"):
        run.context.reindex(run.prefix + keys.PART_WF_RUN)
    for name in ("switch_position", "switched_from", "threads_before_switch", "switched_round_ms", "pending_switch"):
        run.wf_run.ClearField(name)


def first_inputs(run: Run) -> dict[str, KeptValue]:
    """Returns the first values of the run's inputs, except those that an earlier release has overwritten."""
    found = {}
    for name in sorted(run.plan.programs.module.definitions.inputs):
        variable = run.context.load_existing(VARIABLES, run.prefix + variable_part(0, name))
        is_unread = RunHost(run).get(cells.name_key(0, name)) is None
        first = None if is_unread else kept_input(run, name)
        if first is not None or is_unread or not _may_have_lost(run, name):
            found[name] = KeptValue(value=(first or variable).value, masked=variable.masked)
    return found


def kept_input(run: Run, name: str) -> KeptValue | None:
    return run.context.load(KEPT_VALUES, run.prefix + first_input_part(name))


# Legacy: the behaviour and the data of earlier versions.


def _may_have_lost(run: Run, name: str) -> bool:
    if version.RETRACEABLE_HISTORY.is_in(run.wf_run.machine_version):
        return False
    is_assigned = name in run.plan.programs.conditions.assigned or name in recording.assigned_since(run, 0)
    return is_assigned or name in run.plan.entrypoint.indexed_documents or bool(run.wf_run.old_wf_spec_versions)
