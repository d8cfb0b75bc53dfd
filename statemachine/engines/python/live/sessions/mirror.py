"""Variables as a mirror of the heap, so that clients can read and search them.

The heap holds the true value of a name. A stored Variable holds the run's input, a short scalar, or a value that is
indexed. Every other value is rendered when it is read, so that changing a large collection does not rewrite it.
"""

from collections.abc import Container, Iterable, Mapping
from copy import deepcopy

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import PRIVATE_VAR, ThreadVarDef
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.host import ReadOnlyHost
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.session import Rebinding, Session
from konik.statemachine.runs import variable_waiters
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.values.value import NULL

_COLLECTIONS = ("json_obj", "json_arr", "struct", "array", "map")


def update(run: Run, session: Session, changes: Iterable[Rebinding], thread: int) -> None:
    """Updates the stored Variables after a commit that changed the heap.

    An indexed collection can change without being rebound, so those of `thread` and its ancestors are always rendered.
    """
    for change in changes:
        declared = run.thread_plan(run.thread(change.thread)).variables.get(change.name)
        if declared is not None:
            is_kept = change.scalar or _is_indexed(declared)
            value = session.render(change.name, change.thread, change.value) if is_kept else None
            variable = _store(run, change.thread, change.name, value or NULL)
            if declared.access_level != PRIVATE_VAR:
                variable_waiters.notify(run.context, variable.id)
    owner = run.thread(thread) if run.plan.has_indexed_documents else None
    while owner is not None:
        for name in run.thread_plan(owner).indexed_documents:
            if (value := session.render(name, owner.number)) is not None:
                _store(run, owner.number, name, value)
        owner = run.parent(owner)


def rebuild(
    run: Run,
    thread: ThreadRun,
    inputs: Mapping[str, VariableValue],
    assigned: Container[str],
    only: Container[str] | None = None,
) -> None:
    """Updates a thread's Variables after the heap was replaced. An input that is not `assigned` has its first value."""
    session, changes = Session(run.plan.programs.module, ReadOnlyHost(run.context, run.prefix)), []
    for name in run.thread_plan(thread).variables:
        if only is not None and name not in only:
            continue
        if name in run.plan.programs.module.definitions.variables and (name in assigned or name not in inputs):
            value = session.render(name, thread.number) or VariableValue()
            changes.append(Rebinding(thread.number, name, value.WhichOneof("value") not in _COLLECTIONS))
        elif (
            variable := run.context.load(VARIABLES, key := run.prefix + variable_part(thread.number, name))
        ) is not None:
            variable.value.CopyFrom(inputs.get(name, VariableValue()))
            run.context.save(VARIABLES, key, variable)
    update(run, session, changes, thread.number)


def _is_indexed(declared: ThreadVarDef) -> bool:
    return declared.searchable or bool(declared.json_indexes)


def _store(run: Run, thread: int, name: str, value: VariableValue) -> Variable:
    key, size = run.prefix + variable_part(thread, name), value.ByteSize()
    run.context.fuel += limits.FUEL_PER_VARIABLE + size
    variable = run.context.load(VARIABLES, key)
    if variable is None:
        raise AssertionError(f"thread {thread} has no variable {name}")
    if thread == 0 and name in run.plan.programs.module.definitions.inputs:
        recording.keep_first_input(run, variable)
    if not size and variable.HasField("value") and not variable.value.ByteSize():
        return variable  # As for each further assignment of a collection.
    variable.value.CopyFrom(value if size <= limits.MIRRORED_BYTES_MAX else VariableValue())
    run.context.save(VARIABLES, key, variable)
    return variable


def current(reader: Reader, plan: Plan, stored: Variable, fuel: int) -> Variable:
    """Implements `Engine.read`. An input that is too large to render has the value with which the run started."""
    host = ReadOnlyHost(reader, keys.wf_run(reader.tenant, stored.id.wf_run_id))
    value = Session(plan.programs.module, host).render(stored.id.name, stored.id.thread_run_number, fuel=fuel)
    if value is None or (value.HasField("omitted_bytes") and stored.value.WhichOneof("value")):
        return stored
    reader.loaded_bytes += value.ByteSize()
    variable = deepcopy(stored)
    variable.value.CopyFrom(value)
    return variable
