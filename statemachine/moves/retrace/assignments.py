"""An operator sets variables of a run. Nothing else changes, but a condition that they make true ends its wait.

* A rescued step computes its arguments again, and is a new call if your values change them.
* Rescued code runs again from the last step. Your values take effect after its last change to those variables.
* A masked field of an input keeps its value if you send its asterisks back.
* The value follows a renamed variable, unless the same deploy edits a line that uses it.
"""

from collections.abc import Mapping

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import VARIABLE, DeclaredTask
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.repairs.recomputation import Recomputation
from konik.statemachine.engines.python.live.sessions import checks, recording
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.moves.retrace import rewinds
from konik.statemachine.moves.retrace.failures import cleanups
from konik.statemachine.moves.retrace.tracing import history, outcomes, readers
from konik.statemachine.plan.labels import label
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import ProgramFailed
from konik.statemachine.rejection import failed_precondition, invalid, wrong_fields
from konik.statemachine.runs import class_verdicts, kept_secrets, repairs
from konik.statemachine.runs.class_verdicts import Building
from konik.statemachine.runs.indexed_inputs import readable_of
from konik.statemachine.runs.wf_runs import FAILED, Run
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.values.errors import shortened
from konik.statemachine.values.value import MASK, has_asterisks


def assign(run: Run, request: RepairAction.Assign) -> list[str]:
    """Returns the variables whose new values come too late. Raises INVALID_ARGUMENT or FAILED_PRECONDITION."""
    values: Mapping[str, VariableValue] = request.variables
    declared, names = run.plan.entrypoint.variables, sorted(values)
    if run.wf_run.status == COMPLETED or rewinds.was_stopped(run):
        raise failed_precondition(
            "the run has completed, or was aborted or terminated, so nothing would read the variable"
        )
    if run.wf_run.HasField("rewind"):
        raise failed_precondition("the run is being rewound; set the variable when it has reached its step")
    if not names:
        raise invalid("no variable is given")
    for name in names:
        if name not in declared:
            raise invalid(
                f"the workflow has no variable {shortened(name)}; it has {', '.join(sorted(declared)) or 'none'}"
            )
        if values[name].ByteSize() > (most := run.plan.capacity.value_bytes):
            limit = f"the size limit of {most:,} bytes"
            raise invalid(f"the value for {name} exceeds {limit}. {limits.USE_STORED}")
        # A client that sends back the variables it has read would otherwise overwrite the secret with the mask.
        if values[name] == MASK and _is_masked(run, name):
            raise invalid(f"the value for {name} is the mask that hides its value; leave {name} out to keep it")
        if name in request.typed and not ProbingSession(run.plan.programs.module, RunHost(run)).has_type(0, name):
            raise invalid(
                f"the type of {name} is unknown, so the value would arrive as text or a dict; annotate {name}"
            )
    values = {name: _with_secrets(run, name, values[name]) for name in names}
    building = Building(run.context, class_verdicts.owner_of(run.wf_run.id), "a value does not fit its variable")
    values = building.built(run.plan, VARIABLE, values)
    _require_fit(run, values)
    building.finish()
    is_faithful = version.FAITHFUL_REPAIRS.is_active(run.context.txn)
    during_failure = is_faithful and bool(run.wf_run.threads_held or run.wf_run.status in FAILED)
    outcomes.keep_intact_inputs(run)
    repairs.record(run, run.node_run(run.threads[0]), Repair(kind=Repair.ASSIGNMENT, variables=names))
    previous = {name: _previous(run, name, values[name]) for name in names if is_faithful}
    with evaluator(run, 0) as programs:
        for name in names:
            try:
                programs.assign(name, values[name], is_strict=True)
            except ProgramFailed as error:
                reason = "" if _is_masked(run, name) else f": {error.failure.text}"
                raise invalid(f"the value for {name} does not fit its type{reason}") from None
            recording.keep_repair(
                run,
                KeptRepair(name=name, value=values[name], previous=previous.get(name), during_failure=during_failure),
            )
    return _unread(run, names) if is_faithful else []


def _with_secrets(run: Run, name: str, sent: VariableValue) -> VariableValue:
    """A masked field that is sent as it was read keeps its value. Raises INVALID_ARGUMENT for any other mask."""
    if not has_asterisks(sent) or not version.ECHOED_MASKS.is_active(run.context.txn):
        return sent
    present = _previous(run, name, sent) or VariableValue()
    value = kept_secrets.restored(run.context, name, sent, present, readable_of(run.plan, run.wf_run, name))
    if masks := checks.of_variable_masks(run.context, run.plan, name, value):
        raise wrong_fields(f"the value for {name} would replace a secret with asterisks", masks)
    return value


def _require_fit(run: Run, values: Mapping[str, VariableValue]) -> None:
    """Gives each value of a strict workflow the check that it would get at a start."""
    plan = run.plan
    if not version.CHECKED_ASSIGNMENTS.is_in(run.wf_run.machine_version) or not plan.is_strict_in(run.context.txn):
        return
    types = plan.programs.document.get("variables", {})
    for name in sorted(values.keys() & types.keys()):
        declared = DeclaredTask(types[name], "", True, plan.programs.notes.on_value("input", name))
        if wrong := checks.of_result(run.context, plan, declared, values[name], hides_keys=False):
            paths = {pointer("", name) + path: expected for path, expected in wrong.items()}
            raise wrong_fields(f"the value for {name} does not fit its type", paths)


def _previous(run: Run, name: str, new: VariableValue) -> VariableValue | None:
    """Returns the present value, if it fits into one record with the new one."""
    reader = ProbingSession(run.plan.programs.module, RunHost(run))
    value = reader.show(0, name)
    run.context.fuel += reader.meter.used
    return value if value is not None and value.ByteSize() + new.ByteSize() <= run.plan.capacity.value_bytes else None


def _unread(run: Run, names: list[str]) -> list[str]:
    """Raises FAILED_PRECONDITION if a step that is to start again could not use the values."""
    unread, passed_on = set(names), set[str]()
    for last in (cleanups.failed_step(each) or each for each in history.last_records(run)):
        if last.node_run.wf_spec_id != run.wf_run.wf_spec_id:
            return []  # The run has moved during its clean-up, so only retracing finds that step in the present code.
        spec, continuation = last.thread.thread_spec_name, last.node_run.continuation
        node = run.plan.threads[spec].nodes[continuation.node_name or last.plan.name]
        # A rescue resumes the members of a group or a child workflow, so such a step computes no arguments again.
        is_retried = last.failure is not None and node.kind != Kind.NOP and not node.traits.has_children
        starts = is_retried or (bool(continuation.node_name) and node.kind != Kind.NOP)
        unread -= readers.needed(run.plan, spec, node.name, starts=starts)
        passed_on |= readers.passed_on(last, names)
        again = Recomputation(run, run.plan, spec, node.name, names if starts else ())
        if not again.is_possible(last.thread.number):
            raise failed_precondition(
                f"the arguments of {label(node.node).name} cannot be computed again from `{again.names[0]}`: "
                "that would fail, change a value twice, or need an earlier result. Rewind further, or deploy a fix"
            )
        is_call = is_retried and last.node_run.task.HasField("task_run_id")
        if is_call and again.names and again.keeps_arguments(last.thread.number, last.node_run) is None:
            raise failed_precondition(
                f"an argument of {label(node.node).name} combines `{again.names[0]}` with a random value or the time, "
                "so a retry could repeat the call under a new idempotency key. "
                "Pause a held run and rewind it to that step first, or deploy a fix"
            )
    return sorted(unread | passed_on)


def _is_masked(run: Run, name: str) -> bool:
    variable = run.context.load(VARIABLES, run.prefix + variable_part(0, name))
    return variable is None or variable.masked
