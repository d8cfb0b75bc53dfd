"""Sets the variables of a live run, rewinds it, and reads its variables at an earlier step."""

import json
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from types import NoneType
from typing import Any, Final

lazy import grpc

from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, RepairWfRunRequest, StepVariables, Verdict
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import ThreadSpec, WfSpec
from konik.api.programs.steps.traits import traits_of
from konik.sdk.errors import FailedPrecondition, InvalidArgument, ValueConversionError, WorkflowError, abridged
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.forms import form_name
from konik.sdk.logs import logger
from konik.sdk.names import step_label
from konik.sdk.resources.input_types import variable_types
from konik.sdk.resources.inspection import value_of
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.schedule_ids import is_hidden
from konik.sdk.resources.searches import pages
from konik.sdk.resources.unchanged_inputs import keep_envelopes
from konik.sdk.values import losses, rules, sending
from konik.sdk.values.conversion import to_value
from konik.sdk.values.envelopes import envelopes_in
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.records import is_record
from konik.sdk.values.schema import holds_envelope
lazy from konik.api.programs import walker
lazy from konik.sdk.language.primitives import Callee, Event
lazy from konik.sdk.language.tasks import Task
lazy from konik.sdk.transport.interfaces import ApiClient

type Step = Task[Any] | Event[Any] | Callee | type | str | int

_POSITION_MAX: Final = 2**31 - 1
_PAGE: Final = 1_000
_SEALED_KEYS: Final = frozenset({"$sealed", "$stored+sealed"})
_TOO_LATE: Final = "`%s` is set, but run %s has passed the code that reads it. Rewind the run to repeat that code."

log = logger(__name__)


async def repair(client: ApiClient, run: WfRunId, action: RepairAction, reason: str = "") -> RepairResult:
    """Repeats the request until the cluster has retraced the whole history."""
    await require_konik(client, "repairing a run")
    request = RepairWfRunRequest(wf_run_id=run, action=action, reason=reason)
    await keep_envelopes(client, run, request.action.assign)
    while not (result := await client.call("RepairWfRun", request, RepairResult)).is_done:
        pass
    for name in result.unread:
        log.warning(_TOO_LATE, name, wf_run_id_text(run))
    return result


async def rescue_after_cleanup(client: ApiClient, run: WfRun, accept: Iterable[str], reason: str) -> None:
    """Moves a failed run to its own version, which continues it. Raises FailedPrecondition if it stays."""
    move = RepairAction.Migrate(wf_spec_id=run.wf_spec_id, accept=accept, failed=True)
    if not (verdict := (await repair(client, run.id, RepairAction(migrate=move), reason)).verdict).moves:
        missing = (
            each for each in verdict.findings if each.kind > Verdict.RECOMPUTED and each.consent not in move.accept
        )
        reasons = "; ".join(each.text + (each.consent and f" (accept {each.consent})") for each in missing)
        raise FailedPrecondition(
            "RepairWfRun", grpc.StatusCode.FAILED_PRECONDITION, f"the run cannot continue: {reasons}"
        )


def assignment(values: Mapping[str, object], types: Mapping[str, Any], accept: Iterable[str] = ()) -> RepairAction:
    """Encodes each value as its variable's type. Raises WorkflowError without values, or ValueConversionError."""
    if not values:
        raise WorkflowError("name a variable to set, as in set(total=3500)")
    action = RepairAction(assign=RepairAction.Assign(accept=accept))
    for name, given in values.items():
        declared = types.get(name, object)
        value = sending.as_instance(given, declared)
        try:
            action.assign.variables[name].CopyFrom(_assigned(value, declared))
        except ValueConversionError as error:
            raise ValueConversionError(f"variable {name!r}: {error}") from error
        is_plain = isinstance(value, bool | int | float | str | list | dict | tuple | datetime | NoneType)
        if not is_plain or any(envelopes_in(action.assign.variables[name])):
            action.assign.typed.append(name)
    return action


def _assigned(value: object, declared: Any) -> VariableValue:
    """No step validates an assigned value, so a node asks a worker about any other than a record of its class."""
    message = to_value(value, declared)
    if is_record(class_of(value)) and (claim := rules.claim_of(declared)):
        message.claim = rules.VALIDATED if rules.is_as_built(value, declared, "the value") else claim
    return message


def require_fit(spec: WfSpec, values: Mapping[str, object], types: Mapping[str, Any]) -> None:
    """Raises InvalidArgument for a value that is not of the type that this version gives its variable, or is a mask.

    The cluster cannot tell: it ignores unknown fields, and gets a date or a Decimal as a string.
    """
    for problem in _problems(spec, values, types):
        raise InvalidArgument("RepairWfRun", grpc.StatusCode.INVALID_ARGUMENT, problem)


def _has_sealed_type(spec: WfSpec) -> bool:
    return not _SEALED_KEYS.isdisjoint(walker.scalars_in(json.loads(spec.module or "{}")))


def _problems(spec: WfSpec, values: Mapping[str, object], types: Mapping[str, Any]) -> Iterator[str]:
    variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    masked = {each.var_def.name for each in variables if each.var_def.type_def.masked}
    expected = variable_types(spec.module)
    names = sorted(each.var_def.name for each in variables)
    for name, value in values.items():
        # It may be a misspelt sealed one, and a command that the cluster refuses stays in its log.
        if name not in names and _has_sealed_type(spec):
            yield f"the workflow has no variable {abridged(name)}; it has {', '.join(names) or 'none'}"
        declared = types.get(name, object)
        if holds_envelope(declared):  # A client has only its own type for the content of an envelope.
            continue
        sent = to_value(value, declared)
        # The cluster keeps the masked fields of a record that is sent as JSON.
        if is_hidden(sent) and not sent.HasField("json_obj") and (name in masked or not sent.HasField("str")):
            yield f"{name} is masked, and the asterisks would replace its value. Pass the real value, or leave it out"
        if name in expected and not isinstance(value, VariableValue):
            yield from expected[name].problems(name, value, declared)
        if name in types or (name in expected and expected[name].is_plain_json):
            losses.require_kept(value, declared, f"the variable {name}")


def rewinding(to: Step, compensate: bool, accept: Iterable[str] = ()) -> RepairAction:
    step, action = _name_or_position(to), RepairAction(rewind=RepairAction.Rewind(compensate=compensate, accept=accept))
    if isinstance(step, int):
        action.rewind.position = step
    else:
        action.rewind.step = step
    return action


def _name_or_position(step: object) -> str | int:
    # A bool is an int, but True is no position.
    if isinstance(step, int) and not isinstance(step, bool) and 0 <= step <= _POSITION_MAX:
        return step
    if isinstance(step, type) and is_record(step):
        return form_name(step)
    name = step if isinstance(step, str) else getattr(step, "name", None)
    if not isinstance(name, str) or not name:
        raise WorkflowError(
            f"{abridged(repr(step))} is not a step. Pass a task, an event, a form's class or a child workflow, its "
            "name, or the position that `konik show` lists"
        )
    return as_registered(name)


def as_registered(step: str) -> str:
    """Returns `check-fraud` for `check_fraud`, so that a step can be named like its function."""
    return step if step == "wait_until" else step.replace("_", "-")


async def variables_at(client: ApiClient, run: WfRunId, step: Step) -> tuple[NodeRunId, StepVariables]:
    """Returns the step, and the variables at it. Raises WorkflowError if the run has no step of that name."""
    wanted = _name_or_position(step)
    await require_konik(client, "reading the variables at a step")
    id = NodeRunId(wf_run_id=run, position=wanted) if isinstance(wanted, int) else await _latest(client, run, wanted)
    while not (found := await client.call("GetVariablesAtStep", id, StepVariables)).is_done:
        pass
    return id, found


def values_before(found: StepVariables, types: Mapping[str, Any]) -> dict[str, Any]:
    return {each.name: value_of(each.before, each.masked, types.get(each.name, object)) for each in found.variables}


async def _latest(client: ApiClient, run: WfRunId, name: str) -> NodeRunId:
    """Returns the latest step of any thread with this name or label."""
    specs, seen = dict[bytes, WfSpec](), dict[str, None]()
    latest: NodeRun | None = None
    async for page in pages(client, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=run, limit=_PAGE), NodeRunList):
        for step in (each for each in page.results if traits_of(each).does_work):
            if (version := step.wf_spec_id.SerializeToString()) not in specs:
                specs[version] = await client.call("GetWfSpec", step.wf_spec_id, WfSpec)
            names = _names(specs[version].thread_specs[step.thread_spec_name], step.node_name)
            seen[names[0]] = None
            if name in names and (latest is None or _arrival(step) >= _arrival(latest)):
                latest = step
    if latest is None:
        others = f"; its steps are {', '.join(seen)}" if seen else ""
        raise WorkflowError(abridged(f"run {wf_run_id_text(run)} has no step {name!r}{others}"))
    return latest.id


def _names(thread: ThreadSpec, node_name: str) -> list[str]:
    """Returns the step's name if it has one, and its labels in incidents and in `konik show`."""
    node = thread.nodes[node_name]
    named = {
        "task": node.task.task_def_id.name,
        "event": node.external_event.external_event_def_id.name,
        "form": node.user_task.user_task_def_name,
        "publish": node.throw_event.event_def_id.name,
        "send": node.send_event.external_event_def_id.name,
        "child workflow": node.run_child_wf.wf_spec_name,
    }
    return [*(each for kind, name in named.items() if name for each in (name, f"{kind} {name}")), step_label(node_name)]


def _arrival(step: NodeRun) -> int:
    return step.arrival_time.ToMilliseconds()
